//go:build cgo

package thole

import (
	"sync/atomic"
	"time"
)

// relayWaitMax bounds the owner's wait for callers that do not get a CPU.
const relayWaitMax = time.Millisecond

// relay wakes the answered callers of Append one after the other, and then the owner. So Go's
// scheduler keeps them on one thread, and their next records share one request. If the owner woke
// all at once, some would wait for another thread that has no CPU yet.
type relay struct {
	count  atomic.Int64 // Of the answered callers that have not run since.
	isOver chan struct{}

	answered []*Pending // In this turn. Only the owner uses it.
}

// add must precede the settling of the append.
func (r *relay) add(p *Pending) {
	r.count.Add(1)
	if len(r.answered) > 0 {
		p.nextToWake = r.answered[len(r.answered)-1]
	}
	r.answered = append(r.answered, p)
}

// run wakes the callers of this turn. It returns whether the owner has waited for callers.
func (r *relay) run() bool {
	if len(r.answered) > 0 {
		r.answered[len(r.answered)-1].wake()
	}
	hasWaited := r.await()
	// In a busy program each caller may wait long for a CPU, and those waits must not add up.
	for i, p := range r.answered {
		p.wake()
		r.answered[i] = nil
	}
	r.answered = r.answered[:0]
	return hasWaited
}

// passOn is for the caller of an append, when it has its answer.
func (r *relay) passOn(p *Pending) {
	if p.nextToWake != nil {
		p.nextToWake.wake()
		p.nextToWake = nil
	}
	if r.count.Add(-1) == 0 {
		select {
		case r.isOver <- struct{}{}:
		default:
		}
	}
}

// await lets the owner wait for the end of the relay. It returns false if that was not worth it.
func (r *relay) await() bool {
	select {
	case <-r.isOver: // It is from an earlier relay.
	default:
	}
	if r.count.Load() <= 1 {
		return false
	}
	limit := time.NewTimer(relayWaitMax)
	defer limit.Stop()
	select {
	case <-r.isOver:
	case <-limit.C:
	}
	return true
}
