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

	first *Pending // Only the owner uses it.
}

// add must precede the settling of the append.
func (r *relay) add(p *Pending) {
	r.count.Add(1)
	p.nextToWake, r.first = r.first, p
}

func (r *relay) start() {
	if r.first != nil {
		r.first.wake()
		r.first = nil
	}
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
