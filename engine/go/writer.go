package thole

/*
#include <errno.h>
#include <stdlib.h>
#include <thole.h>

struct append {
    uint64_t caller, tenure, tag, offset, bytes, count;
};

// A call through cgo takes longer than an append, so this one names the caller too. cgo refuses a
// list of pointers to Go memory, so a batch comes as one block.
static int offer(struct thole *client, struct append a, const char *data, const size_t *sizes,
                 struct thole_data *list)
{
    thole_set_caller(client, a.caller, a.tenure);
    for (size_t i = 0; i < a.count; data += sizes[i++]) {
        list[i] = (struct thole_data){data, sizes[i]};
    }
    return a.count > 0 ? thole_append_batch(client, list, a.count, a.offset, a.tag)
           : a.offset == THOLE_ANY_OFFSET ? thole_append(client, data, a.bytes, a.tag)
           : thole_append_at(client, data, a.bytes, a.offset, a.tag);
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

import "time"

const (
	outcomesMax = 256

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
	awaitedCount                int  // Of the appends that are not settled.
	watchedCount                int  // Of those among them that need the sweep.
	keepsNumbers                bool // The program numbers its records, so none may drop out.
	freedBytes                  uint64
	passedBytes                 uint64 // Of the data that has left queue.ownBytes.
	sweepAt                     time.Duration
	outcomes                    *[outcomesMax]C.struct_thole_completion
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
	if err != nil && (!p.isDetached || p.isSeen.Load()) { // A Flush of this turn must not see it.
		C.thole_notice(w.owner.raw, C.uint64_t(p.number))
	}
	if !p.isDetached {
		w.owner.queue.relay.add(p)
		p.settle(offset, err)
		return
	}
	p.settle(offset, err)
	p.wake()
}

// dropData is for an append that libthole has copied, or that has ended.
func (w *writer) dropData(p *Pending) {
	w.passedBytes += uint64(len(p.data))
	p.data = nil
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
	p.previous, p.next = nil, nil
	w.dropData(p)
	w.freedBytes += uint64(p.cost)
	if p.isSettled.Load() {
		p.err.late.settle(offset, err)
		p.err.late.wake()
	} else {
		w.answer(p, offset, err)
	}
}

// refuse ends an append for which no completion will count.
func (w *writer) refuse(p *Pending, err *Error) {
	if err = err.with(ErrRefused); !p.isSettled.Load() {
		w.owner.addLoss(p, err)
	}
	w.end(p, 0, err)
}

// submit gives libthole the appends below the number of the barrier, as far as it has room.
func (w *writer) submit(barrier uint64) {
	for p := w.unsubmitted; p != nil && p.number < barrier; p = w.unsubmitted {
		if isClosed(p.cancelled) && !p.isSettled.Load() {
			w.abandon(p)
			continue
		}
		result := w.offer(p)
		if result == -C.EAGAIN {
			return
		}
		if result < 0 {
			w.refuse(p, w.owner.check(result))
			continue
		}
		p.isSubmitted, w.unsubmitted = true, p.next
		w.dropData(p)
		if p.isSettled.Load() { // It has only kept its number, and must not fail a second time.
			w.withdraw(p)
		}
	}
}

func (w *writer) offer(p *Pending) C.int {
	raw, data := w.owner.raw, (*C.char)(pointerTo(p.data))
	a := C.struct_append{
		caller: C.uint64_t(p.caller), tenure: C.uint64_t(p.tenure), tag: C.uint64_t(p.number),
		offset: C.uint64_t(p.condition), bytes: C.uint64_t(len(p.data)),
		count: C.uint64_t(len(p.sizes)),
	}
	if p.sizes == nil {
		return C.offer(raw, a, data, nil, nil)
	}
	list := C.malloc(C.size_t(a.count) * C.sizeof_struct_thole_data)
	defer C.free(list)
	return C.offer(raw, a, data, &p.sizes[0], (*C.struct_thole_data)(list))
}

// collect hands out the outcomes, and returns whether there were any. Those of a withdrawn append,
// and of a batch after its first record, find that their append has ended.
func (w *writer) collect() (hasOutcomes bool) {
	o := w.owner
	o.uncompared.Store(uint64(C.thole_uncompared(o.raw)))
	for {
		count := int(C.next_outcomes(o.raw, &w.outcomes[0], outcomesMax))
		if count == 0 {
			return hasOutcomes
		}
		hasOutcomes = true
		for i := range w.outcomes[:count] {
			if done := &w.outcomes[i]; w.oldest != nil && w.oldest.number == uint64(done.tag) {
				w.end(w.oldest, uint64(done.offset), w.failureOf(done))
			}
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

// withdraw returns whether the record is certain to stay out of the log.
func (w *writer) withdraw(p *Pending) bool {
	if p.isSubmitted {
		return C.thole_cancel(w.owner.raw, C.uint64_t(p.number)) == C.THOLE_REFUSED
	}
	return !w.keepsNumbers
}

// abandon answers an append whose context has ended.
func (w *writer) abandon(p *Pending) {
	if p.isSettled.Load() {
		return
	}
	err := w.owner.explainEnd(p.ctx, true, p.takenAt)
	if w.withdraw(p) {
		w.refuse(p, err)
		return
	}
	err.outcome, err.late = ErrUnknown, &Pending{queue: p.queue}
	w.owner.addLoss(p, err)
	w.answer(p, 0, err)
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

// failAll ends all appends, because Close gives up. That fails Close too, even if a goroutine gets
// the error of the append.
func (w *writer) failAll() {
	refused, unknown := closedError().with(ErrRefused), closedError().with(ErrUnknown)
	for p := w.oldest; p != nil; p = w.oldest {
		err, hasFailed := unknown, p.isSettled.Load()
		if w.withdraw(p) {
			err = refused
		}
		if w.end(p, 0, err); !hasFailed {
			w.owner.addLoss(p, newError(ErrClosed, "Close has given up waiting").with(err.outcome))
		}
	}
}
