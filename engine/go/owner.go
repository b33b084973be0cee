package thole

// #include <errno.h>
// #include <thole.h>
import "C"

import (
	"context"
	"errors"
	"math"
	"os"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"
)

// owner is the goroutine that makes all calls on the client of libthole. None of these calls waits,
// so the owner answers every caller whose context has ended at once.
type owner struct {
	// Other goroutines use these.
	queue       queue
	mustEnd     atomic.Bool // The context of a Close has ended.
	hasLookedUp atomic.Bool
	uncompared  atomic.Uint64
	tenure      atomic.Uint64 // That of the newest lock which the program has got.
	closer      atomic.Uint64 // The goroutine that has called Close first.
	ended       chan struct{}
	result      *Error // That of Close for the closer.
	otherResult *Error // That of Close for all other goroutines.

	raw         *C.struct_thole
	port        syscall.RawConn
	writer      writer
	health      *C.struct_thole_health
	tasks       []*task
	spare       []*Pending
	lock        *Lock         // The client holds it, or contends for it.
	lease       time.Duration // That of the last lock; 0: there was none.
	flush       request       // Close waits with it,
	release     request       // and then releases the lock with this one.
	lookup      *C.struct_thole_lookup
	isLookingUp bool
	isClosing   bool
	openedAt    time.Time
	now         time.Duration // Since openedAt.
	explanation string        // Why the nodes do not answer. It is valid for one turn.
}

// task is any call but an append. The owner repeats its step after each poll, for as long as that
// returns errWait.
type task struct {
	step func(*owner) *Error
	end  func(*owner) // It is optional, and runs however the task ends.

	isBarrier     bool // Later appends wait for its end.
	alwaysBegins  bool // It takes a step even if its context has ended.
	outlastsClose bool // It goes on while Close waits for appends.
	mayTakeEffect bool // If it is given up, its outcome is unknown.
	explainsWait  bool // If its deadline passes, the cluster has not answered.

	reading *reading // If its deadline passes, libthole explains the wait of this reader.

	ctx         context.Context // nil: no caller waits for the task.
	done        chan *Error
	appendCount uint64 // How many appends the queue has accepted before.
	takenAt     time.Duration
}

var errWait = newError(nil, "there is no result yet")

func newOwner(raw *C.struct_thole, settings *Settings) (*owner, *Error) {
	o := &owner{raw: raw, ended: make(chan struct{}), openedAt: time.Now()}
	o.lookup = new(C.struct_thole_lookup)
	o.health = &C.struct_thole_health{size: C.sizeof_struct_thole_health}
	o.tenure.Store(uint64(C.thole_tenure(raw)))
	o.writer = writer{owner: o, keepsNumbers: settings.First != 0}
	o.writer.outcomes = new([outcomesMax]C.struct_thole_completion)
	o.publishHealth()
	o.queue.relay.isOver = make(chan struct{}, 1)
	o.queue.maxBytes = settings.QueueBytes
	if o.queue.maxBytes == 0 {
		o.queue.maxBytes = queueBytesDefault
	}
	if settings.First != 0 {
		C.thole_presume_repeats(raw) // Append waits for each outcome. Flush and Close check the proof.
		if err := o.check(C.thole_set_first(raw, C.uint64_t(settings.First))); err != nil {
			return nil, err
		}
	}
	if err := o.openPort(); err != nil {
		return nil, newError(err, "cannot wait for the client's port: "+err.Error())
	}
	return o, nil
}

// openPort gives Go's poller a copy of the descriptor, because an os.File closes its own.
func (o *owner) openPort() error {
	fd, _, errno := syscall.Syscall(
		syscall.SYS_FCNTL, uintptr(C.thole_fd(o.raw)), syscall.F_DUPFD_CLOEXEC, 0)
	if errno != 0 {
		return errno
	}
	err := syscall.SetNonblock(int(fd), true)
	o.queue.port = os.NewFile(fd, "thole")
	if err == nil {
		err = o.queue.port.SetReadDeadline(time.Time{}) // It fails unless the poller has the file.
	}
	if err == nil {
		o.port, err = o.queue.port.SyscallConn()
	}
	if err != nil {
		o.queue.port.Close()
	}
	return err
}

func (o *owner) run() {
	isOver, hasYielded := false, false
	// Read forgets earlier edges of the descriptor, so each poll must happen within it.
	work := func(uintptr) bool {
		for {
			if !hasYielded {
				runtime.Gosched() // The callers that can run join the next request.
			}
			wait := o.turn()
			hasYielded = o.queue.relay.run()
			if isOver = o.isClosing && o.advanceClose(); isOver {
				return true
			}
			if o.queue.endTurn(o.writer.takeFreedBytes(), o.limitWait(wait)) {
				return false
			}
		}
	}
	for !isOver {
		o.queue.clearDeadline()
		if err := o.port.Read(work); !isOver && !errors.Is(err, os.ErrDeadlineExceeded) {
			time.Sleep(brokenPollerWait)
		}
	}
	o.shutDown()
}

// brokenPollerWait paces the owner while Go's poller reports an error instead of waiting.
const brokenPollerWait = time.Millisecond

// turn does all that is due. It returns the time until its own next step, or -1.
func (o *owner) turn() time.Duration {
	o.now, o.explanation = time.Since(o.openedAt), ""
	news := o.queue.take(o.spare)
	o.isClosing = news.isClosing
	for i, p := range news.appends {
		o.writer.add(p)
		news.appends[i] = nil
	}
	o.spare = news.appends[:0]
	for _, t := range news.tasks {
		t.takenAt = o.now
		o.tasks = append(o.tasks, t)
	}
	for _, p := range news.failed {
		o.writer.abandon(p)
		C.thole_notice(o.raw, C.uint64_t(p.number))
	}
	o.writer.sweep()
	o.writer.submit(o.barrier())
	hasEvents := C.thole_poll(o.raw, 0) > 0
	o.publishHealth()
	hasOutcomes := hasEvents && o.writer.collect()
	o.watchLock()
	hasLiftedBarrier := o.advanceTasks()
	o.lookUpHosts()
	if (hasOutcomes || hasLiftedBarrier) && o.writer.unsubmitted != nil {
		return 0
	}
	return o.writer.timeToSweep()
}

// limitWait shortens a wait to what libthole allows.
func (o *owner) limitWait(wait time.Duration) time.Duration {
	if limit := time.Duration(C.thole_timeout_ns(o.raw)); wait < 0 || (0 <= limit && limit < wait) {
		return limit
	}
	return wait
}

// barrier returns the number of the first append that must wait for a task.
func (o *owner) barrier() uint64 {
	for _, t := range o.tasks {
		if t.isBarrier {
			return t.appendCount
		}
	}
	return math.MaxUint64
}

func (o *owner) advanceTasks() (hasLiftedBarrier bool) {
	kept := 0
	for i, t := range o.tasks {
		o.tasks[i] = nil
		err := t.step(o)
		if err == errWait && o.isClosing && !t.outlastsClose {
			err = t.givenUp(closedError())
		} else if err == errWait && isClosed(t.ctx.Done()) {
			err = t.givenUp(o.explainTask(t))
		}
		if err == errWait {
			o.tasks[kept] = t
			kept++
		} else {
			o.finish(t, err)
			hasLiftedBarrier = hasLiftedBarrier || t.isBarrier
		}
	}
	o.tasks = o.tasks[:kept]
	return hasLiftedBarrier
}

func (t *task) givenUp(err *Error) *Error {
	if t.mayTakeEffect {
		return err.with(ErrUnknown)
	}
	return err
}

func (o *owner) finish(t *task, err *Error) {
	if t.end != nil {
		t.end(o)
	}
	if t.done != nil {
		t.done <- err
	}
}

// post runs a function on the owner unless the client is closed, and does not wait for that.
func (o *owner) post(action func()) bool {
	return o.queue.addTask(&task{step: func(*owner) *Error {
		action()
		return nil
	}})
}

func (o *owner) explainTask(t *task) *Error {
	err := o.explainEnd(t.ctx, t.explainsWait, t.takenAt)
	waited := (o.now - t.takenAt).Round(time.Millisecond)
	if t.reading != nil && waited > 0 && errors.Is(err, context.DeadlineExceeded) {
		if cause := C.thole_reader_explain_wait(t.reading.raw, C.uint64_t(waited)); cause != nil {
			err.text = err.cause.Error() + ": " + goText(cause)
			err.isCutOff = err.isCutOff || t.reading.follows // Its chosen node may be gone.
		}
	}
	return err
}

// explainEnd returns the error for a context that has ended. The calls that end in one turn share
// the explanation, because it costs system calls.
func (o *owner) explainEnd(ctx context.Context, blamesCluster bool, since time.Duration) *Error {
	err := contextError(ctx.Err())
	if !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	err.isCutOff = bool(o.health.is_cut_off)
	if waited := (o.now - since).Round(time.Millisecond); waited > 0 &&
		(blamesCluster || err.isCutOff) {
		if o.explanation == "" {
			o.explanation = goText(C.thole_explain_wait(o.raw, C.uint64_t(waited)))
		}
		err.text += ": " + o.explanation
	}
	return err
}

// lookUpHosts leaves the lookup to another goroutine, because a name server may be slow.
func (o *owner) lookUpHosts() {
	if o.isLookingUp && o.hasLookedUp.Swap(false) {
		C.thole_lookup_end(o.raw, o.lookup)
		o.isLookingUp = false
	}
	if o.isLookingUp || !bool(C.thole_lookup_begin(o.raw, o.lookup)) {
		return
	}
	o.isLookingUp = true
	go func() {
		C.thole_lookup_run(o.lookup)
		o.hasLookedUp.Store(true)
		o.queue.wake()
	}()
}

// advanceClose returns whether the client may close.
func (o *owner) advanceClose() bool {
	if o.mustEnd.Load() {
		return true
	}
	flush := query{verb: C.THOLE_FLUSH, value: C.THOLE_SKIP_CANCELLED}
	if o.writer.awaitedCount > 0 || o.flush.step(o, flush) == errWait {
		return false
	}
	return o.lease == 0 || o.unlock(&o.release) != errWait // A lock that remains expires.
}

func (o *owner) shutDown() {
	o.writer.failAll()
	o.queue.relay.run()
	for _, t := range o.tasks {
		o.finish(t, t.givenUp(closedError()))
	}
	o.tasks = nil
	if o.lease != 0 { // After a Close that has given up, one attempt may still spare a lease.
		o.unlock(&o.release)
		o.release.close(o)
		C.thole_poll(o.raw, 0)
	}
	o.result, _ = o.verdict(o.closer.Load(), true)
	o.otherResult, _ = o.verdict(C.THOLE_ANY_CALLER, true)
	o.setHealth(closedHealth)
	o.queue.port.Close()
	C.thole_close(o.raw)
	o.raw = nil
	close(o.ended)
}

// check turns the result of a call of libthole into nil, errWait or its error.
func (o *owner) check(result C.int) *Error {
	if result >= 0 {
		return nil
	}
	if result == -C.EINPROGRESS {
		return errWait
	}
	err := newError(causeOfCode(-result), goText(C.thole_error_text(o.raw)))
	if result == -C.ESHUTDOWN || result == -C.EIO {
		stopped := o.session().stopped
		err.isStopped = stopped != C.THOLE_NONE
		if cause, isKnown := causeOfReason[stopped]; isKnown {
			err.cause = cause
		}
		if err.cause == ErrMoved || err.cause == ErrUnconfirmed {
			err.Detail = uint64(C.thole_unconfirmed_offset(o.raw))
		}
	}
	return err
}

func (o *owner) session() (session C.struct_thole_session) {
	C.thole_session(o.raw, &session)
	return session
}

func (o *owner) reopen() *Error {
	result := C.thole_reopen(o.raw)
	if result == -C.EBUSY {
		return errWait
	}
	if result == 0 {
		o.writer.keepsNumbers = false
	}
	return o.check(result)
}
