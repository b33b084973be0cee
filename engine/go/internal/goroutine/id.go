// Package goroutine identifies the running goroutine, so that a Flush can answer for the records of
// its caller.
package goroutine

import (
	"fmt"
	"runtime"
)

// ID returns the number that a stack trace shows. No two goroutines of a process ever share it.
func ID() uint64 {
	if idIndex < 0 {
		return idFromTrace()
	}
	return word(idIndex)
}

// idFromTrace takes microseconds, which is too long for each record.
func idFromTrace() (id uint64) {
	trace := make([]byte, 32)
	fmt.Sscanf(string(trace[:runtime.Stack(trace, false)]), "goroutine %d", &id)
	return id
}

// idIndex is the word of a goroutine's descriptor that holds its id, or -1. Versions of Go differ
// in that, so it is the word that equals the id in several new goroutines.
var idIndex = func() int {
	const wordCount, trialCount = 32, 4 // A descriptor has more words in every version.
	matches := make(chan bool)
	for index := 0; index < wordCount; index++ {
		for trial := 1; ; trial++ {
			go func() { matches <- word(index) == idFromTrace() }()
			if !<-matches {
				break
			} else if trial == trialCount {
				return index
			}
		}
	}
	return -1
}()
