// eslint.config.mjs: the rules for the scripts of the report's page.
import js from "@eslint/js";
import stylistic from "@stylistic/eslint-plugin";

export default [
  js.configs.recommended,
  {
    files: ["**/*.js"],
    languageOptions: { ecmaVersion: 2020, sourceType: "script" },
  },
  {
    plugins: { stylistic },
    rules: {
      // The scripts of a page share their names. tsc sees them together, and finds unknown ones.
      "no-undef": "off",
      "no-unused-vars": ["error", { vars: "local" }],
      "curly": "error",
      "eqeqeq": "error",
      "max-lines-per-function": ["error", 70],
      "prefer-const": "error",
      "stylistic/max-len": ["error", 100],
      "stylistic/semi": "error",
    },
  },
];
