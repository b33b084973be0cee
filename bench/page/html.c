/* html.c: joins template, style, scripts, library and data into one HTML file.
 *
 * No text of a user can end an element or begin one. This file must not know what the data means.
 */
#include "bench/page/page.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

constexpr int JSON_DIGITS = 12;

/* It has a {{name}} for each part. */
static const unsigned char page_template[] = {
#embed "page.html" suffix(, '\0')
};

static const unsigned char page_style[] = {
#embed "page.css" suffix(, '\0')
};

/* The scripts run in this order. */
static const unsigned char page_script[] = {
#embed "format.js" suffix(, '\n', )
#embed "elements.js" suffix(, '\n', )
#embed "plot.js" suffix(, '\n', )
#embed "charts.js" suffix(, '\n', )
#embed "tables.js" suffix(, '\n', )
#embed "sweep.js" suffix(, '\n', )
#embed "failover.js" suffix(, '\n', )
#embed "main.js" suffix(, '\0')
};

/* In JSON a < stands only within a string, where \u003c means the same. */
static void write_data(FILE *out, const json_t *data)
{
    char *text = json_dumps(data, JSON_COMPACT | JSON_REAL_PRECISION(JSON_DIGITS));
    ASSERT(text != nullptr);
    for (const char *c = text; *c != '\0'; c++) {
        if (*c == '<') {
            fputs("\\u003c", out);
        } else {
            fputc(*c, out);
        }
    }
    free(text);
}

/* HTML gives two sequences a meaning within a script. A backslash hides them from HTML, and changes
 * nothing in the string or comment in which they stand. */
static void write_script(FILE *out, const char *text)
{
    for (const char *c = text; *c != '\0'; c++) {
        fputc(*c, out);
        if (*c == '<' && (strncasecmp(c, "</script", 8) == 0 || strncmp(c, "<!--", 4) == 0)) {
            fputc('\\', out);
        }
    }
}

static void write_text(FILE *out, const char *text)
{
    for (const char *c = text; *c != '\0'; c++) {
        if (*c == '<' || *c == '&') {
            fputs(*c == '<' ? "&lt;" : "&amp;", out);
        } else {
            fputc(*c, out);
        }
    }
}

static bool begins_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* Write the part of the page that the template names at `mark`. */
static void
write_part(FILE *out, const char *mark, const json_t *data, const struct library *library)
{
    if (begins_with(mark, "{{style}}")) {
        fputs((const char *)page_style, out);
    } else if (begins_with(mark, "{{data}}")) {
        write_data(out, data);
    } else if (begins_with(mark, "{{library}}")) {
        write_script(out, library->script);
    } else if (begins_with(mark, "{{licence}}")) {
        write_text(out, library->licence != nullptr ? library->licence
                                                    : "The notice is at the top of its script.");
    } else {
        ASSERT(begins_with(mark, "{{script}}"));
        write_script(out, (const char *)page_script);
    }
}

void html_write(FILE *out, const json_t *data, const struct library *library)
{
    const char *rest = (const char *)page_template;
    for (const char *mark = strstr(rest, "{{"); mark != nullptr; mark = strstr(rest, "{{")) {
        (void)fwrite(rest, 1, (size_t)(mark - rest), out);
        write_part(out, mark, data, library);
        rest = strstr(mark, "}}") + 2;
    }
    fputs(rest, out);
}
