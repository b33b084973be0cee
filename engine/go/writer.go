package thole

/*
#include <errno.h>
#include <stdlib.h>
#include <thole.h>

// cgo refuses a list of pointers to Go memory, so a batch comes as one block.
static int append_joined(struct thole *client, const char *data, const size_t *sizes, size_t count,
                         uint64_t offset, struct thole_data *list)
{
    for (size_t i = 0; i < count; data += sizes[i++]) {
        list[i] = (struct thole_data){data, sizes[i]};
    }
    return thole_append_batch(client, list, count, offset, 0);
}

// It stops after a failure, so that thole_error_text() explains that one.
static int next_outcomes(struct thole *client, struct thole_completion *outcomes, int count_max)
{
    int count = 0;
    while (count < count_max && thole_next(client, &outcomes[count], 1) == 1) {
        if (outcomes[count++].reason != THOLE_NONE) {
            break;
        }
    }
    return count;
}
*/
import "C"

import (
	"fmt"
	"math"
	"time"
)

const (
	outcomesMax = 256

	// libthole takes back only its newest records, so a withdrawal takes back all unsent ones. To
	// keep that cheap in an outage, libthole then gets only so many appends until its next outcome.
	quotaAfterWithdrawal = 64

	// No goroutine waits for the context of a Send, so the owner looks at all of them regularly.
	// The second constant keeps its share of a CPU small.
	sweepInterval          = 10 * time.Millisecond
	sweepIntervalPerAppend = time.Microsecond
)

// writer is the owner's list of the appends without a final outcome. libthole has those before
// unsubmitted, and returns their outcomes in the same order.
type writer struct {
	owner                       *owner
	oldest, unsubmitted, newest *Pending
	awaitedCount                int    // Of the appends that are not settled.
	watchedCount                int    // Of those among them that need the sweep.
	recordCount                 uint64 // Of all records that libthole has accepted and kept.
	skipCount                   uint64 // Of the outcomes that remain of a batch that has ended.
	quota                       int
	keepsNumbers                bool // The program numbers its records, so none may drop out.
	freedBytes                  uint64
	sweepAt                     time.Duration
	outcomes                    *[outcomesMax]C.struct_thole_completion
}

func (w *writer) init(o *owner, keepsNumbers bool) {
	*w = writer{owner: o, keepsNumbers: keepsNumbers, quota: math.MaxInt}
	w.outcomes = new([outcomesMax]C.struct_thole_completion)
}

func (w *writer) hasEndedBefore(number uint64) bool {
	return w.oldest == nil || w.oldest.number >= number
}

func (w *writer) takeFreedBytes() uint64 {
	freed := w.freedBytes
	w.freedBytes = 0
	return freed
}

func (p *Pending) needsSweep() bool { return p.isDetached && p.cancelled != nil }

func (w *writer) add(p *Pending) {
	p.takenAt, p.previous = w.owner.now, w.newest
	if w.newest == nil {
		w.oldest = p
	} else {
		w.newest.next = p
	}
	w.newest = p
	if w.unsubmitted == nil {
		w.unsubmitted = p
	}
	w.awaitedCount++
	if p.needsSweep() {
		w.watchedCount++
	}
}

// answer ends the wait of the caller.
func (w *writer) answer(p *Pending, offset uint64, err *Error) {
	w.awaitedCount--
	if p.needsSweep() {
		w.watchedCount--
	}
	if !p.isDetached {
		w.owner.queue.relay.add(p)
		p.settle(offset, err)
		return
	}
	p.settle(offset, err)
	p.wake()
	if err != nil {
		w.owner.losses.add(p)
	}
}

// end removes an append that has its final outcome.
func (w *writer) end(p *Pending, offset uint64, err *Error) {
	if w.unsubmitted == p {
		w.unsubmitted = p.next
	}
	if p.previous == nil {
		w.oldest = p.next
	} else {
		p.previous.next = p.next
	}
	if p.next == nil {
		w.newest = p.previous
	} else {
		p.next.previous = p.previous
	}
	p.previous, p.next, p.data = nil, nil, nil
	w.freedBytes += p.cost
	if p.isSettled.Load() {
		p.err.late.settle(offset, err)
		p.err.late.wake()
	} else {
		w.answer(p, offset, err)
	}
}

// submit gives libthole the appends below the number of the barrier, as far as it has room.
func (w *writer) submit(barrier uint64) {
	for p := w.unsubmitted; p != nil && p.number < barrier && w.quota > 0; p = w.unsubmitted {
		if isClosed(p.cancelled) && !p.isSettled.Load() {
			w.abandon(p)
			continue
		}
		result := w.offer(p)
		if result == -C.EAGAIN {
			return
		}
		if result < 0 {
			w.end(p, 0, w.owner.check(result).with(ErrRefused))
			continue
		}
		p.isSubmitted, p.firstRecord = true, w.recordCount
		w.recordCount += p.recordCount()
		w.unsubmitted = p.next
		w.quota--
	}
}

func (w *writer) offer(p *Pending) C.int {
	raw, data, bytes := w.owner.raw, pointerTo(p.data), C.size_t(len(p.data))
	if p.sizes == nil && p.hasCondition {
		return C.thole_append_at(raw, data, bytes, C.uint64_t(p.condition), 0)
	}
	if p.sizes == nil {
		return C.thole_append(raw, data, bytes, 0)
	}
	offset, count := C.uint64_t(C.THOLE_ANY_OFFSET), C.size_t(len(p.sizes))
	if p.hasCondition {
		offset = C.uint64_t(p.condition)
	}
	list := C.malloc(count * C.sizeof_struct_thole_data)
	defer C.free(list)
	return C.append_joined(raw, (*C.char)(data), &p.sizes[0], count, offset,
		(*C.struct_thole_data)(list))
}

// collect hands out the outcomes, and returns whether there were any. The first record of a batch
// has the outcome of all.
func (w *writer) collect() (hasOutcomes bool) {
	o := w.owner
	o.uncompared.Store(uint64(C.thole_uncompared(o.raw)))
	for {
		count := int(C.next_outcomes(o.raw, &w.outcomes[0], outcomesMax))
		if count == 0 {
			return hasOutcomes
		}
		hasOutcomes, w.quota = true, math.MaxInt
		for i := range w.outcomes[:count] {
			if w.skipCount > 0 {
				w.skipCount--
				continue
			}
			w.skipCount = w.oldest.recordCount() - 1
			w.end(w.oldest, uint64(w.outcomes[i].offset), w.failureOf(&w.outcomes[i]))
		}
	}
}

func (w *writer) failureOf(done *C.struct_thole_completion) *Error {
	if done.outcome == C.THOLE_COMMITTED || done.outcome == C.THOLE_REPLICATED {
		return nil
	}
	err := newError(causeOfReason[done.reason], goText(C.thole_error_text(w.owner.raw)))
	err.Sequence, err.Detail = uint64(done.sequence), uint64(done.detail)
	err.isStopped = w.owner.session().stopped == done.reason
	if done.outcome == C.THOLE_REFUSED {
		return err.with(ErrRefused)
	}
	return err.with(ErrUnknown)
}

// abandon answers an append whose context has ended.
func (w *writer) abandon(p *Pending) {
	if p.isSettled.Load() {
		return
	}
	err := w.owner.explainEnd(p.ctx, true, p.takenAt)
	if p.isSubmitted && !w.keepsNumbers && p.firstRecord >= w.firstUnsent() {
		w.takeBack()
	}
	if p.isSubmitted || w.keepsNumbers {
		err.late = &Pending{queue: p.queue}
		w.answer(p, 0, err.with(ErrUnknown))
	} else {
		w.end(p, 0, err.with(ErrRefused))
	}
}

func (w *writer) firstUnsent() uint64 { return w.recordCount - uint64(C.thole_unsent(w.owner.raw)) }

// takeBack withdraws all appends that libthole has not begun to send.
func (w *writer) takeBack() {
	p := w.newest
	if w.unsubmitted != nil {
		p = w.unsubmitted.previous
	}
	for first := w.firstUnsent(); p != nil && p.firstRecord >= first; p = p.previous {
		if C.thole_withdraw(w.owner.raw, C.uint32_t(p.recordCount())) != 0 {
			return
		}
		p.isSubmitted, w.unsubmitted, w.recordCount = false, p, p.firstRecord
		w.quota = quotaAfterWithdrawal
	}
}

func (w *writer) sweep() {
	if w.watchedCount == 0 || w.owner.now < w.sweepAt {
		return
	}
	w.sweepAt = w.owner.now + sweepInterval
	for p := w.oldest; p != nil; {
		next := p.next
		if isClosed(p.cancelled) {
			w.abandon(p)
		}
		w.sweepAt += sweepIntervalPerAppend
		p = next
	}
}

// timeToSweep returns -1 if no append needs the sweep.
func (w *writer) timeToSweep() time.Duration {
	if w.watchedCount == 0 {
		return -1
	}
	return w.sweepAt - w.owner.now
}

// failAll ends all appends, because the client closes. It returns an error if some were awaited.
func (w *writer) failAll() *Error {
	w.takeBack()
	count, outcome := w.awaitedCount, error(nil)
	refused, unknown := closedError().with(ErrRefused), closedError().with(ErrUnknown)
	for p := w.oldest; p != nil; p = w.oldest {
		if p.isSubmitted || w.keepsNumbers {
			outcome = ErrUnknown
			w.end(p, 0, unknown)
		} else {
			w.end(p, 0, refused)
		}
	}
	if count == 0 {
		return nil
	}
	text := fmt.Sprintf("Close has given up before the outcome of %d of the appends", count)
	return newError(ErrClosed, text).with(outcome)
}
