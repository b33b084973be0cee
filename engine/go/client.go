package thole

// #cgo CFLAGS: -fstack-protector-strong -fstack-clash-protection
// #cgo pkg-config: libthole
// #include <thole.h>
import "C"

import (
	"bytes"
	"context"
	"runtime"
	"runtime/debug"
	"time"

	"thole.example/thole/internal/goroutine"
)

// Client is a connection to one group of a cluster. Any goroutines may use it at the same time.
type Client struct {
	owner *owner // It refers to the Client only while it has a lock, so the finalizer can run.
}

// Open returns a client. It reads files and looks up host names, but does not wait for the cluster.
// Call [Client.Close] at the end.
func Open(settings Settings) (*Client, error) {
	raw, err := settings.open()
	if err != nil {
		return nil, err
	}
	o, err := newOwner(raw, &settings)
	if err != nil {
		C.thole_close(raw)
		return nil, err
	}
	go o.run()
	c := &Client{o}
	runtime.SetFinalizer(c, func(c *Client) { c.owner.queue.close() })
	return c, nil
}

// closeGrace is the wait of a Close in a program that ends because of a signal or a panic.
const closeGrace = 500 * time.Millisecond

// Close refuses new calls, ends the reads, waits for the appends like [Client.Flush], and releases
// the lock. It does not wait for records whose appends have returned [ErrUnknown] already.
//
// If ctx ends first, the client closes at once, and the remaining appends and Close fail. If ctx
// has ended before the call, or the goroutine panics, Close waits up to half a second. So give it a
// fresh context, and check its result.
//
// Any goroutine may call Close at any time. For all but the first one, it also fails if any
// goroutine has not yet received the failure of one of its own records.
func (c *Client) Close(ctx context.Context) error {
	if err := c.checkUse(ctx); err != nil {
		return err
	}
	// The stack shows a panic, which recover() would end.
	if ctx.Err() != nil || bytes.Contains(debug.Stack(), []byte("\npanic(")) {
		var cancel func()
		ctx, cancel = context.WithTimeout(context.Background(), closeGrace)
		defer cancel()
	}
	o, caller := c.owner, goroutine.ID()
	o.closer.CompareAndSwap(0, caller)
	o.queue.close()
	select {
	case <-o.ended:
	case <-ctx.Done():
		o.mustEnd.Store(true)
		o.queue.wake()
		<-o.ended
	}
	if caller != o.closer.Load() {
		return o.otherResult.orNil()
	}
	return o.result.orNil()
}

// Flush waits until all earlier appends have their final outcomes, and early records are durable.
//
// It fails for records of [Client.Send] whose failure no [Pending.Wait] has returned. Such a record
// fails the next Flush of any goroutine, and also the next Flush of the goroutine that has sent it.
// So nil means that the caller's records are stored, whatever other goroutines do.
//
// It also fails if the log may lack an early record or has moved it, or if trimmed repeats have no
// later match (see Settings.First). It does so until [Client.Reopen].
func (c *Client) Flush(ctx context.Context) error {
	var r request
	caller := goroutine.ID()
	t := &task{end: r.close, mayTakeEffect: true, outlastsClose: true, explainsWait: true}
	t.step = func(o *owner) *Error {
		if p := o.writer.unsubmitted; p != nil && p.number < t.appendCount {
			return errWait
		}
		if err := r.step(o, query{verb: C.THOLE_FLUSH}); err != nil {
			return err
		}
		err, mark := o.verdict(caller, false)
		C.thole_release_losses(o.raw, C.uint64_t(caller), mark)
		return err
	}
	return c.do(ctx, t).orNil()
}

// Reopen lets later appends continue after [ErrStopped]. Otherwise it changes nothing, so each
// goroutine whose append has failed may call it. Look at the cause first: after [ErrFenced],
// reopening fences your successor.
func (c *Client) Reopen(ctx context.Context) error {
	t := &task{isBarrier: true, outlastsClose: true}
	t.step = func(o *owner) *Error {
		if o.session().stopped == C.THOLE_NONE {
			return nil
		}
		if !o.writer.hasEndedBefore(t.appendCount) {
			return errWait
		}
		return o.reopen()
	}
	return c.do(ctx, t).orNil()
}

// SetKey replaces the key of the client with the text of a key file. Pending calls continue.
func (c *Client) SetKey(ctx context.Context, key string) error {
	if err := checkTexts(key); err != nil {
		return err
	}
	return c.do(ctx, &task{step: func(o *owner) *Error {
		text := C.CString(key)
		defer freeTexts(text)
		return o.check(C.thole_set_key(o.raw, text))
	}}).orNil()
}

// Uncompared returns how many trimmed repeats have succeeded, and still lack a later repeat that
// matches. See Settings.First.
func (c *Client) Uncompared() uint64 {
	if c == nil || c.owner == nil {
		return 0
	}
	return c.owner.uncompared.Load()
}

func (c *Client) checkUse(ctx context.Context) *Error {
	if c == nil || c.owner == nil {
		return newError(ErrInvalid, "the client does not come from Open")
	}
	if ctx == nil {
		return newError(ErrInvalid, "the context is nil")
	}
	return nil
}

// do lets the owner carry out a task, and waits for its end.
func (c *Client) do(ctx context.Context, t *task) *Error {
	if err := c.checkUse(ctx); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil && !t.alwaysBegins {
		return contextError(err)
	}
	defer runtime.KeepAlive(c)
	t.ctx, t.done = ctx, make(chan *Error, 1)
	if !c.owner.queue.addTask(t) {
		return closedError()
	}
	select {
	case err := <-t.done:
		return err
	case <-ctx.Done():
		c.owner.queue.wake()
		return <-t.done // Only the owner knows whether the task has succeeded meanwhile.
	}
}
