package thole

// #include <thole.h>
import "C"

import "context"

// Session describes the session of a client.
type Session struct {
	// ID is the Record.Session of its records.
	ID uint64

	// Epoch counts how often the session was opened.
	Epoch uint32

	// Next is the sequence number that the session expected when this epoch began. The records of
	// earlier epochs with lower numbers are in the log, unless their condition has failed.
	Next uint64

	_ struct{}
}

// Connect opens the session, and waits until it is open. Otherwise the first append opens it.
func (c *Client) Connect(ctx context.Context) (Session, error) {
	var r request
	var session Session
	err := c.do(ctx, &task{end: r.close, explainsWait: true, step: func(o *owner) *Error {
		err := r.step(o, query{verb: C.THOLE_CONNECT})
		if err == nil {
			now := o.session()
			session = Session{ID: uint64(now.id), Epoch: uint32(now.epoch), Next: r.answer}
		}
		return err
	}})
	return session, err.orNil()
}

// EndSession ends a named session. Its writer stops, and its sequence numbers begin at 1 again.
func (c *Client) EndSession(ctx context.Context, name string) error {
	_, err := c.ask(ctx, query{verb: C.THOLE_END_SESSION, name: name})
	return err
}

// GroupCount returns the number of groups that the nodes run.
func (c *Client) GroupCount(ctx context.Context) (uint32, error) {
	count, err := c.ask(ctx, query{verb: C.THOLE_GET_GROUP_COUNT})
	return uint32(count), err
}

// Position returns the offset from which the reader of this name needs the records. It fails with
// [ErrNotFound] if there is none.
func (c *Client) Position(ctx context.Context, name string) (uint64, error) {
	return c.ask(ctx, query{verb: C.THOLE_GET_POSITION, name: name})
}

// SetPosition stores or raises a position, and returns the stored one. It costs a commit.
func (c *Client) SetPosition(ctx context.Context, name string, offset uint64) (uint64, error) {
	return c.ask(ctx, query{verb: C.THOLE_SET_POSITION, name: name, value: offset})
}

// RewindPosition is like [Client.SetPosition], but only lowers a stored position.
func (c *Client) RewindPosition(ctx context.Context, name string, offset uint64) (uint64, error) {
	return c.ask(ctx, query{verb: C.THOLE_REWIND_POSITION, name: name, value: offset})
}

// ForgetPosition removes a position. It fails with [ErrNotFound] if there is none.
func (c *Client) ForgetPosition(ctx context.Context, name string) error {
	_, err := c.ask(ctx, query{verb: C.THOLE_FORGET_POSITION, name: name})
	return err
}

// Trim permanently removes the whole segments below an offset, and returns the offset at which the
// log then begins. It fails with [ErrBusy] if a reader has stored a lower position. With keys it
// needs the role admin.
func (c *Client) Trim(ctx context.Context, before uint64) (uint64, error) {
	return c.ask(ctx, query{verb: C.THOLE_TRIM, value: before})
}

// TrimUpToReaders is like [Client.Trim], but stops at the lowest position instead of failing.
func (c *Client) TrimUpToReaders(ctx context.Context, before uint64) (uint64, error) {
	return c.ask(ctx, query{verb: C.THOLE_TRIM_UP_TO_READERS, value: before})
}

// ForceTrim is like [Client.Trim], but ignores the positions.
func (c *Client) ForceTrim(ctx context.Context, before uint64) (uint64, error) {
	return c.ask(ctx, query{verb: C.THOLE_FORCE_TRIM, value: before})
}

func (c *Client) ask(ctx context.Context, q query) (uint64, error) {
	var r request
	err := c.do(ctx, &task{
		step:          func(o *owner) *Error { return r.step(o, q) },
		end:           r.close,
		mayTakeEffect: q.verb != C.THOLE_GET_POSITION && q.verb != C.THOLE_GET_GROUP_COUNT,
		explainsWait:  true,
	})
	return r.answer, err.orNil()
}

type query struct {
	verb      uint32
	name      string
	value     uint64
	timeoutNs uint64 // 0: none.
}

// request is a request of libthole. Only the owner calls its methods.
type request struct {
	raw    *C.struct_thole_request
	answer uint64
}

// step begins the request if necessary, and checks for its answer.
func (r *request) step(o *owner, q query) *Error {
	if r.raw == nil {
		if err := r.begin(o, q); err != nil {
			return err
		}
	}
	answer := C.struct_thole_answer{size: C.sizeof_struct_thole_answer}
	err := o.check(C.thole_request_wait(r.raw, &answer, C.THOLE_NO_POLL))
	r.answer = uint64(answer.value)
	return err
}

func (r *request) begin(o *owner, q query) *Error {
	if err := checkTexts(q.name); err != nil {
		return err
	}
	native := C.struct_thole_query{
		size:       C.sizeof_struct_thole_query,
		verb:       q.verb,
		name:       newText(q.name),
		value:      C.uint64_t(q.value),
		timeout_ns: C.uint64_t(q.timeoutNs),
	}
	defer freeTexts(native.name)
	var raw *C.struct_thole_request
	result := C.thole_request_begin(o.raw, &native, &raw)
	r.raw = raw
	return o.check(result)
}

// close cancels the request unless it has ended.
func (r *request) close(*owner) {
	C.thole_request_close(r.raw)
	r.raw = nil
}
