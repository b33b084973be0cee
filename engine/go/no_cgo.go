//go:build !cgo

package thole

// Without cgo the build fails, and this undefined name makes the compiler's message say why.
var _ = thole_needs_a_C_compiler_and_CGO_ENABLED_1
