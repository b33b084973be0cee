package thole

// #include <thole.h>
import "C"

import (
	"context"
	"fmt"
	"time"
)

// Lock is a lock of the cluster that a client has acquired. The client renews it until
// [Lock.Unlock] or [Client.Close]. Any goroutines may use it.
//
// A Lock stands for one tenure. Its append calls are refused with [ErrNoLock] once that has ended,
// even if the client has acquired the lock again. So give workers the Lock, and not the Client.
type Lock struct {
	client *Client
	name   string
	token  uint64
	tenure uint64
	isHeld bool // Only the owner uses it.
	done   chan struct{}
	err    *Error
}

// Lock waits for the outcomes of earlier appends, and then until the client holds the lock of this
// name. If the client fails to renew it for the time of the lease, another client can take it. A
// lease lasts from 100 ms to 24 hours, and 0 means 10 s.
//
// From the call on the client appends only while it holds a lock, and the cluster refuses its
// records once the lock has another holder. All goroutines append under the lock, so each contender
// needs a client of its own, without Settings.Session.
func (c *Client) Lock(ctx context.Context, name string, lease time.Duration) (*Lock, error) {
	if lease == 0 {
		lease = C.THOLE_LEASE_DEFAULT_NS
	}
	var r request
	l := &Lock{client: c, name: name, done: make(chan struct{})}
	t := &task{isBarrier: true}
	t.step = func(o *owner) *Error {
		if o.lock != nil && o.lock != l {
			return newError(ErrBusy, fmt.Sprintf("the client still uses lock %q", o.lock.name))
		}
		// libthole would refuse the later appends too, but they wait behind the barrier.
		w := &o.writer
		for !w.keepsNumbers && w.newest != nil && w.newest.number >= t.appendCount {
			w.refuse(w.newest, newError(ErrNoLock, fmt.Sprintf("the client contends for %q", name)))
		}
		if o.lock = l; !w.hasEndedBefore(t.appendCount) {
			return errWait
		}
		err := r.step(o, query{verb: C.THOLE_LOCK, name: name, value: uint64(lease)})
		if C.THOLE_LEASE_MIN_NS <= lease && lease <= C.THOLE_LEASE_MAX_NS {
			o.lease = lease
		}
		if err == nil {
			l.token, l.tenure, l.isHeld = r.answer, uint64(C.thole_tenure(o.raw)), true
			o.tenure.Store(l.tenure)
		}
		return err
	}
	t.end = func(o *owner) {
		if r.close(o); o.lock == l && !l.isHeld {
			o.lock = nil
		}
	}
	if err := c.do(ctx, t); err != nil {
		return nil, err
	}
	return l, nil
}

// Append is [Client.Append] within this tenure.
func (l *Lock) Append(ctx context.Context, data []byte) (uint64, error) {
	return l.holder().await(ctx, newRecord(data).under(l))
}

// AppendAt is [Client.AppendAt] within this tenure.
func (l *Lock) AppendAt(ctx context.Context, data []byte, offset uint64) (uint64, error) {
	return l.holder().await(ctx, newRecord(data).at(offset).under(l))
}

// AppendBatch is [Client.AppendBatch] within this tenure.
func (l *Lock) AppendBatch(ctx context.Context, records [][]byte) (uint64, error) {
	return l.holder().await(ctx, newBatch(records).under(l))
}

// AppendBatchAt is [Client.AppendBatchAt] within this tenure.
func (l *Lock) AppendBatchAt(ctx context.Context, records [][]byte, offset uint64) (uint64, error) {
	return l.holder().await(ctx, newBatch(records).at(offset).under(l))
}

// Send is [Client.Send] within this tenure.
func (l *Lock) Send(ctx context.Context, data []byte) (*Pending, error) {
	return l.holder().send(ctx, newRecord(data).under(l))
}

// SendAt is [Client.SendAt] within this tenure.
func (l *Lock) SendAt(ctx context.Context, data []byte, offset uint64) (*Pending, error) {
	return l.holder().send(ctx, newRecord(data).at(offset).under(l))
}

// SendBatch is [Client.SendBatch] within this tenure.
func (l *Lock) SendBatch(ctx context.Context, records [][]byte) (*Pending, error) {
	return l.holder().send(ctx, newBatch(records).under(l))
}

// SendBatchAt is [Client.SendBatchAt] within this tenure.
func (l *Lock) SendBatchAt(ctx context.Context, records [][]byte, offset uint64) (*Pending, error) {
	return l.holder().send(ctx, newBatch(records).at(offset).under(l))
}

func (l *Lock) holder() *Client {
	if l == nil {
		return nil
	}
	return l.client
}

// Token returns the fencing token, which grows with each holder of the lock.
func (l *Lock) Token() uint64 {
	if l == nil {
		return 0
	}
	return l.token
}

// Done returns a channel that is closed when the client has lost the lock, or begins to release it.
func (l *Lock) Done() <-chan struct{} {
	if l == nil || l.done == nil {
		return closedChannel
	}
	return l.done
}

// Err returns nil until [Lock.Done] is closed. Then it returns why, as an [ErrNoLock].
func (l *Lock) Err() error { return l.failure().orNil() }

func (l *Lock) failure() *Error {
	if l == nil || l.done == nil {
		return newError(ErrNoLock, "the lock does not come from Client.Lock")
	}
	if isClosed(l.done) {
		return l.err
	}
	return nil
}

// LeaseLeft returns for how long the lock is certain to stay with this client, or 0. Unlike
// [Lock.Done] it looks at the clock, so it is also right just after the process was paused.
func (l *Lock) LeaseLeft() time.Duration {
	if l.failure() != nil {
		return 0
	}
	var left time.Duration
	l.client.do(context.Background(), &task{step: func(o *owner) *Error { // An error leaves it 0.
		if ms := C.thole_lock_left_ms(o.raw); o.lock == l && ms > 0 {
			left = time.Duration(ms) * time.Millisecond
		}
		return nil
	}})
	return left
}

// Unlock waits for the outcomes of earlier appends, and releases the lock. It fails with
// [ErrNoLock] if the lock was lost or released before. If ctx ends first, the release goes on
// without waiting for the appends.
func (l *Lock) Unlock(ctx context.Context) error {
	if err := l.failure(); err != nil {
		return err
	}
	var r request
	t := &task{isBarrier: true, alwaysBegins: true, outlastsClose: true, explainsWait: true}
	t.step = func(o *owner) *Error {
		if r.raw == nil && o.lock != l {
			return l.err
		}
		if !o.writer.hasEndedBefore(t.appendCount) {
			return errWait
		}
		return o.unlock(&r)
	}
	t.end = func(o *owner) {
		if o.lock == l {
			o.unlock(&r) // The cancelled request releases the lock too.
		}
		r.close(o)
	}
	return l.client.do(ctx, t).orNil()
}

// unlock takes a step of the release. That need not outlast the lease.
func (o *owner) unlock(r *request) *Error {
	if r.raw == nil && o.lock != nil && o.lock.isHeld {
		o.endLock(newError(ErrNoLock, fmt.Sprintf("lock %q is released", o.lock.name)))
	}
	return r.step(o, query{verb: C.THOLE_UNLOCK, timeoutNs: uint64(o.lease)})
}

func (o *owner) watchLock() {
	if o.lock != nil && o.lock.isHeld {
		if err := o.check(C.thole_lock_left_ms(o.raw)); err != nil {
			o.endLock(err)
		}
	}
}

func (o *owner) endLock(why *Error) {
	o.lock.err = why
	close(o.lock.done)
	o.lock = nil
}
