//go:build !amd64 && !arm64

package goroutine

// word equals no id, so ID reads the stack trace.
func word(int) uint64 { return 0 }
