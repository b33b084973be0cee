package thole

// #cgo CFLAGS: -fstack-protector-strong -fstack-clash-protection
// #cgo pkg-config: libthole
// #include <thole.h>
import "C"

import (
	"context"
	"runtime"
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

// Close refuses new calls, ends the reads, waits for the appends like [Client.Flush], and releases
// the lock. It does not wait for records whose appends have returned [ErrUnknown] already.
//
// If ctx ends first, the client closes at once, and the remaining appends fail. Any goroutine may
// call Close at any time, and every call returns the same result.
func (c *Client) Close(ctx context.Context) error {
	if err := c.checkUse(ctx); err != nil {
		return err
	}
	o := c.owner
	o.queue.close()
	select {
	case <-o.ended:
	case <-ctx.Done():
		o.mustEnd.Store(true)
		o.queue.wake()
		<-o.ended
	}
	return o.result.orNil()
}

// Flush waits until all earlier appends have their final outcomes, and early records are durable.
//
// It fails if the log may lack an early record or has moved it, or if trimmed repeats have no later
// match (see Settings.First). It does so until [Client.Reopen].
// It also fails, once, for records of [Client.Send] whose failure no [Pending.Wait] has returned.
func (c *Client) Flush(ctx context.Context) error {
	t := &task{mayTakeEffect: true, outlastsClose: true, explainsWait: true}
	hasOutcomes, earlyCount := false, uint64(0)
	t.step = func(o *owner) *Error {
		if !hasOutcomes && o.writer.hasEndedBefore(t.appendCount) {
			hasOutcomes, earlyCount = true, uint64(o.early().replicated)
		}
		if !hasOutcomes || (C.thole_uncompared(o.raw) > 0 && C.thole_pending(o.raw) > 0) {
			return errWait
		}
		if early := o.early(); uint64(early.confirmed+early.failed) < earlyCount {
			return errWait
		}
		if err := o.reportEarly(); err != nil {
			return err
		}
		if err := o.endRepeats(); err != nil {
			return err
		}
		return o.losses.report()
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
