package thole

// #include <thole.h>
import "C"

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"thole.example/thole/internal/goroutine"
)

// NoOffset is the offset of a repeated record that is in the log, at an offset that the cluster no
// longer knows. See Settings.First.
const NoOffset uint64 = C.THOLE_NO_OFFSET

const anyOffset = C.THOLE_ANY_OFFSET

// Append appends a record, and returns its offset when the cluster has acknowledged it.
//
// If ctx ends first, the client withdraws the record and the error matches [ErrRefused]. If the
// client has sent the record already, the error matches [ErrUnknown] instead.
func (c *Client) Append(ctx context.Context, data []byte) (uint64, error) {
	return c.await(ctx, newRecord(data))
}

// AppendAt is like [Client.Append], but fails with [ErrCondition] unless the record gets this
// offset. That is a compare-and-swap on the end of the log. Later records wait for its outcome, so
// each such append costs a commit of its own. [Client.AppendBatchAt] shares that cost.
func (c *Client) AppendAt(ctx context.Context, data []byte, offset uint64) (uint64, error) {
	return c.await(ctx, newRecord(data).at(offset))
}

// AppendBatch is like [Client.Append] for records that commit together at adjacent offsets, or not
// at all. It returns the offset of the first.
func (c *Client) AppendBatch(ctx context.Context, records [][]byte) (uint64, error) {
	return c.await(ctx, newBatch(records))
}

// AppendBatchAt is like [Client.AppendBatch], with the condition of [Client.AppendAt].
func (c *Client) AppendBatchAt(
	ctx context.Context, records [][]byte, offset uint64,
) (uint64, error) {
	return c.await(ctx, newBatch(records).at(offset))
}

// Send queues a copy of the record, and waits only for room in the queue.
//
// ctx governs the append until it has its outcome, as in [Client.Append]. So do not cancel ctx when
// Send returns. The context of an HTTP request ends with its handler, and withdraws the record.
func (c *Client) Send(ctx context.Context, data []byte) (*Pending, error) {
	return c.send(ctx, newRecord(data))
}

// SendAt is like [Client.Send], with the condition of [Client.AppendAt].
func (c *Client) SendAt(ctx context.Context, data []byte, offset uint64) (*Pending, error) {
	return c.send(ctx, newRecord(data).at(offset))
}

// SendBatch is like [Client.Send], for a batch like that of [Client.AppendBatch].
func (c *Client) SendBatch(ctx context.Context, records [][]byte) (*Pending, error) {
	return c.send(ctx, newBatch(records))
}

// SendBatchAt is like [Client.SendBatch], with the condition of [Client.AppendAt].
func (c *Client) SendBatchAt(
	ctx context.Context, records [][]byte, offset uint64,
) (*Pending, error) {
	return c.send(ctx, newBatch(records).at(offset))
}

// Resolve waits for the final outcome of an append whose context has ended with [ErrUnknown]. It
// takes the error of that append, and returns what the append would have returned.
//
// It returns err itself if ctx ends first, or if there is nothing to wait for. The final outcome
// can be unknown too, if the session stops or the client closes.
func Resolve(ctx context.Context, err error) (uint64, error) {
	if ctx == nil || err == nil {
		return 0, newError(ErrInvalid, "Resolve needs a context, and the error of an append")
	}
	var failure *Error
	if !errors.As(err, &failure) || failure == nil || failure.late == nil {
		return 0, err
	}
	select {
	case <-failure.late.Done():
	case <-ctx.Done():
	}
	if !failure.late.isSettled.Load() {
		return 0, err
	}
	return failure.late.offset, failure.late.err.orNil()
}

// Pending is an append on its way. Any goroutines may wait for it.
type Pending struct {
	// These do not change once the append is in the queue.
	queue      *queue
	ctx        context.Context
	cancelled  <-chan struct{}
	sizes      []C.size_t // Those of a batch; nil for one record.
	condition  uint64     // anyOffset: it has none.
	number     uint64     // How many appends the queue has accepted before. It is the tag too.
	caller     uint64     // The id of the goroutine.
	tenure     uint64
	cost       uint32 // Its room in the queue.
	isDetached bool   // It comes from Send, so its caller may never wait.

	// Only the owner uses these.
	isSubmitted    bool
	data           []byte
	previous, next *Pending
	takenAt        time.Duration // On the owner's clock.

	nextToWake *Pending // See relay.
	offset     uint64
	err        *Error
	isSettled  atomic.Bool
	isSeen     atomic.Bool // Wait returns its failure.
	mutex      sync.Mutex
	done       chan struct{} // It is made on demand, because most outcomes come before their Wait.
}

// Wait returns what [Client.Append] would return.
func (p *Pending) Wait() (uint64, error) {
	if p == nil || p.queue == nil {
		return 0, newError(ErrInvalid, "the append does not come from Send").with(ErrRefused)
	}
	if !p.isSettled.Load() {
		p.isSeen.Store(true) // A Flush may learn of the failure before this goroutine does.
		done := p.Done()
		select {
		case <-done:
		case <-p.cancelled:
			p.queue.fail(p)
			<-done // Only the owner knows whether the record has left.
		}
	}
	if p.err != nil {
		if p.isDetached {
			p.queue.fail(p) // So no later Flush reports it.
		}
		return 0, p.err
	}
	return p.offset, nil
}

// Done returns a channel that is closed when [Pending.Wait] no longer blocks.
func (p *Pending) Done() <-chan struct{} {
	if p == nil || p.queue == nil || p.isSettled.Load() {
		return closedChannel
	}
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.isSettled.Load() {
		return closedChannel
	}
	if p.done == nil {
		p.done = make(chan struct{})
	}
	return p.done
}

var closedChannel = func() chan struct{} {
	channel := make(chan struct{})
	close(channel)
	return channel
}()

// settle sets the result. A goroutine that waits already needs a call of wake too.
func (p *Pending) settle(offset uint64, err *Error) {
	p.offset, p.err = offset, err
	p.isSettled.Store(true)
}

func (p *Pending) wake() {
	p.mutex.Lock()
	if p.done != nil {
		close(p.done)
		p.done = nil
	}
	p.mutex.Unlock()
}

// recordCostBytes is about what a queued record takes beside its data.
const recordCostBytes = 256

// tooLarge refuses what no cluster accepts before it is copied. libthole checks the exact limits.
func tooLarge(count, bytes int) *Error {
	if count <= C.THOLE_LARGE_BATCH_RECORDS_MAX && bytes <= C.THOLE_LARGE_RECORD_BYTES_MAX {
		return nil
	}
	return newError(ErrTooLarge, fmt.Sprintf(
		"an append has at most %d records and %d bytes, and this one has %d and %d. Divide it",
		C.THOLE_LARGE_BATCH_RECORDS_MAX, C.THOLE_LARGE_RECORD_BYTES_MAX, count, bytes))
}

func newRecord(data []byte) *Pending {
	if err := tooLarge(1, len(data)); err != nil {
		return &Pending{err: err}
	}
	cost := uint32(len(data) + recordCostBytes)
	return &Pending{data: append([]byte(nil), data...), cost: cost, condition: anyOffset}
}

func newBatch(records [][]byte) *Pending {
	if len(records) == 0 {
		return &Pending{err: newError(ErrInvalid, "a batch needs at least one record")}
	}
	sizes, sum := make([]C.size_t, len(records)), 0
	for i, data := range records {
		sizes[i] = C.size_t(len(data))
		sum += len(data)
	}
	if err := tooLarge(len(records), sum); err != nil {
		return &Pending{err: err}
	}
	cost := uint32(sum + len(records)*recordCostBytes)
	return &Pending{data: bytes.Join(records, nil), sizes: sizes, cost: cost, condition: anyOffset}
}

func (p *Pending) at(offset uint64) *Pending {
	if offset == anyOffset { // libthole would drop the condition.
		p.err = newError(ErrInvalid, fmt.Sprintf("no record has the offset %d", offset))
	}
	p.condition = offset
	return p
}

// under binds the append to the tenure of a lock.
func (p *Pending) under(l *Lock) *Pending {
	if err := l.failure(); err != nil {
		p.err = err
	} else {
		p.tenure = l.tenure
	}
	return p
}

func (c *Client) await(ctx context.Context, p *Pending) (uint64, error) {
	if err := c.enqueue(ctx, p); err != nil {
		return 0, err.with(ErrRefused)
	}
	offset, err := p.Wait()
	p.queue.relay.passOn(p)
	return offset, err
}

func (c *Client) send(ctx context.Context, p *Pending) (*Pending, error) {
	p.isDetached = true
	if err := c.enqueue(ctx, p); err != nil {
		return nil, err.with(ErrRefused)
	}
	return p, nil
}

func (c *Client) enqueue(ctx context.Context, p *Pending) *Error {
	if p.err != nil {
		return p.err
	}
	if err := c.checkUse(ctx); err != nil {
		return err
	}
	if p.caller = goroutine.ID(); p.tenure == 0 {
		p.tenure = c.owner.tenure.Load()
	}
	p.queue, p.ctx, p.cancelled = &c.owner.queue, ctx, ctx.Done()
	if isClosed(p.cancelled) {
		return contextError(ctx.Err())
	}
	err := p.queue.addAppend(p)
	runtime.KeepAlive(c)
	return err
}

func isClosed(channel <-chan struct{}) bool {
	select {
	case <-channel:
		return true
	default:
		return false
	}
}
