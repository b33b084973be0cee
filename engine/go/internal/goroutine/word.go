//go:build amd64 || arm64

package goroutine

// word returns a word of the runtime's descriptor of the running goroutine.
func word(index int) uint64
