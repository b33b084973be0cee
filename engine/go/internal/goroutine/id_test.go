package goroutine

import (
	"runtime"
	"testing"
)

func TestAGoroutineNeverGetsTheIDOfAnEndedOne(t *testing.T) {
	isUsed, ids := map[uint64]bool{0: true}, make(chan [2]uint64)
	for i := 0; i < 1000; i++ {
		go func() { ids <- [2]uint64{ID(), idFromTrace()} }()
		both := <-ids
		if both[0] != both[1] || isUsed[both[0]] {
			t.Fatal("the id and that of the trace are", both)
		}
		isUsed[both[0]] = true
	}
}

func TestAnIDNeedsNoTraceOnTheMainArchitectures(t *testing.T) {
	if isMain := runtime.GOARCH == "amd64" || runtime.GOARCH == "arm64"; isMain != (idIndex >= 0) {
		t.Fatal("the index is", idIndex)
	}
}
