package thole

// #include <errno.h>
// #include <thole.h>
import "C"

import (
	"context"
	"io"
	"math"
	"runtime"
	"sync"
	"time"
)

// Values of Range.From.
const (
	// Start is the first offset that is not trimmed.
	Start uint64 = C.THOLE_START

	// End is the offset after the last committed record.
	End uint64 = C.THOLE_END
)

// Range says what to read. Its zero value reads from offset 0 to the present end of the log.
// A read has every record that was acknowledged to any client before it began.
type Range struct {
	// From is an offset, Start or End. With Last, 0 means End. With only Since, it means Start.
	From uint64

	// Last begins so many records before From, but not before the start of the log.
	Last uint64

	// Count limits the number of records, unless it is 0.
	Count uint64

	// Since leaves out older records, unless it is the zero time.
	// The read fails with ErrOutOfRange if a trim has removed a part of the period.
	Since time.Time

	// Until ends the read before the first record that is not older, unless it is the zero time.
	Until time.Time

	// Previous is the Record.Fingerprint of the record before From, or 0. The read fails with
	// ErrStale if the log has another record there, as after a restore that has lost records.
	Previous uint64

	// Node is the node to read from. With 0 the client chooses.
	Node uint32

	// Follow waits for later records at the end of the log.
	Follow bool

	// Stale reads what one node has, which may lack acknowledged records. It needs no leader.
	Stale bool

	// AcceptTrimmed reads what remains of a period that is partly trimmed.
	AcceptTrimmed bool

	// Linearizable names the default. Only Stale changes it.
	Linearizable bool

	_ struct{}
}

// Record is a committed record.
type Record struct {
	// Offset is its place in the log.
	Offset uint64

	// Data belongs to the caller.
	Data []byte

	// Time is when the leader accepted it. A record from below feature level 4 has the zero time.
	Time time.Time

	// Term is the Raft term in which it was appended.
	Term uint64

	// Session is the id of its session. It is 0 for a record from a recovery or a restore.
	Session uint64

	// Sequence is its number in that session.
	Sequence uint64

	// Continues says that the next record is in the same batch.
	Continues bool

	_ struct{}
}

// Fingerprint stands for the time and the data of the record. Save it with Offset+1, and pass both
// in the [Range] of the next read.
func (r Record) Fingerprint() uint64 {
	bytes := C.size_t(len(r.Data))
	return uint64(C.thole_fingerprint(nanoseconds(r.Time, 0), pointerTo(r.Data), bytes))
}

// Bounds are what a reader found when it began. Each end is the offset after the last record.
type Bounds struct {
	// Start and End are those of the log.
	Start, End uint64

	// PeriodStart and PeriodEnd are those of the records from Range.Since to Range.Until.
	PeriodStart, PeriodEnd uint64

	// MayLackRecords says that trimmed records may have been in that period.
	MayLackRecords bool

	_ struct{}
}

// Reader returns committed records in order, each once, also when nodes restart or the leader
// changes. Any goroutines may use it.
type Reader struct {
	client *Client
	state  *reading // The owner refers only to this, so the finalizer can run.
}

type reading struct {
	follows bool

	raw    *C.struct_thole_reader // Only the owner uses these two.
	bounds *Bounds

	mutex sync.Mutex
	held  []Record
	end   *Error // It follows the held records.
}

var errEndOfRange = newError(io.EOF, "the range has ended")

// Read begins a read, and does not wait. The reader's methods return any error. A reader takes
// memory until its range has ended or it is closed.
func (c *Client) Read(span Range) *Reader {
	state := &reading{follows: span.Follow, end: c.checkUse(context.Background())}
	r := &Reader{client: c, state: state}
	if state.end == nil {
		o := c.owner
		o.post(func() { state.open(o, span) })
		runtime.SetFinalizer(r, (*Reader).Close)
	}
	return r
}

// Next returns the next record, or [io.EOF] at the end of the range.
//
// The read loses no record if ctx ends first, and it also continues after [ErrDenied]. Other errors
// are final. If the deadline passes while the client is cut off, the error also matches
// [ErrUnavailable]. Within a batch Next does not wait, unless Range.Count ends there.
func (r *Reader) Next(ctx context.Context) (Record, error) {
	if r == nil || r.state == nil {
		return Record{}, newError(ErrInvalid, "the reader does not come from Read")
	}
	defer runtime.KeepAlive(r)
	for {
		record, err := r.state.pop()
		if err == errWait {
			fetch := &task{step: r.state.fetch, reading: r.state}
			if err = r.client.do(ctx, fetch); err == nil {
				continue
			}
		}
		if err == errEndOfRange {
			return Record{}, io.EOF
		}
		return record, err.orNil()
	}
}

// Bounds waits until the reader has found its place. A read from [End] gets every record that is
// appended afterwards. Bounds fetches no record, so it is also the way to find the
// offset of a time. That offset is too late if MayLackRecords is set.
func (r *Reader) Bounds(ctx context.Context) (Bounds, error) {
	if r == nil || r.state == nil {
		return Bounds{}, newError(ErrInvalid, "the reader does not come from Read")
	}
	defer runtime.KeepAlive(r)
	var bounds Bounds
	err := r.client.do(ctx, &task{reading: r.state, step: func(o *owner) *Error {
		err := r.state.findBounds(o)
		if err == nil {
			bounds = *r.state.bounds
		}
		return err
	}})
	return bounds, err.orNil()
}

// Close ends the read. Waiting and later calls fail with [ErrClosed]. It always returns nil.
func (r *Reader) Close() error {
	if r == nil || r.state == nil || r.client.checkUse(context.Background()) != nil {
		return nil
	}
	state := r.state
	state.mutex.Lock()
	state.held, state.end = nil, newError(ErrClosed, "the reader is closed")
	state.mutex.Unlock()
	r.client.owner.post(state.free) // If the client is closed, it has freed its readers.
	return nil
}

func (s *reading) pop() (Record, *Error) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if len(s.held) > 0 {
		record := s.held[0]
		s.held[0], s.held = Record{}, s.held[1:]
		return record, nil
	}
	if s.end != nil {
		return Record{}, s.end
	}
	return Record{}, errWait
}

func (s *reading) open(o *owner, span Range) {
	if span.From == 0 && span.Last != 0 {
		span.From = End
	}
	native := C.struct_thole_range{
		size:           C.sizeof_struct_thole_range,
		from:           C.uint64_t(span.From),
		last:           C.uint64_t(span.Last),
		count:          C.uint64_t(span.Count),
		since_ns:       nanoseconds(span.Since, 0),
		until_ns:       nanoseconds(span.Until, 1),
		node:           C.uint32_t(span.Node),
		follow:         C.bool(span.Follow),
		linearizable:   C.bool(span.Linearizable),
		large:          true,
		stale:          C.bool(span.Stale),
		accept_trimmed: C.bool(span.AcceptTrimmed),
	}
	var raw *C.struct_thole_reader
	err := o.check(C.thole_reader_open(o.raw, &native, &raw))
	if s.raw = raw; err == nil {
		err = o.check(C.thole_reader_expect(raw, C.uint64_t(span.Previous)))
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if err != nil && s.end == nil {
		s.end = err
		s.free()
	}
}

// fetch takes all records that libthole has. It returns nil when pop has something to return.
func (s *reading) fetch(o *owner) *Error {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if len(s.held) > 0 || s.end != nil {
		return nil
	}
	var item *C.struct_thole_item
	result := C.thole_reader_next(s.raw, &item, C.THOLE_NO_POLL)
	for ; result == 1; result = C.thole_reader_next(s.raw, &item, C.THOLE_NO_POLL) {
		s.held = append(s.held, copyRecord(item))
	}
	if result == 0 || result == -C.ERANGE || result == -C.ESTALE || result == -C.EMSGSIZE {
		if s.end = o.check(result); s.end == nil {
			s.end = errEndOfRange
		}
		s.askForBounds(o) // Bounds may be called later.
		s.free()
	}
	if len(s.held) > 0 || s.end != nil {
		return nil
	}
	return o.check(result)
}

func (s *reading) findBounds(o *owner) *Error {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.end != nil && (s.bounds == nil || s.end.cause == ErrClosed) {
		return s.end
	}
	if s.end != nil {
		return nil
	}
	return s.askForBounds(o)
}

func (s *reading) askForBounds(o *owner) *Error {
	found := C.struct_thole_bounds{size: C.sizeof_struct_thole_bounds}
	err := o.check(C.thole_reader_bounds(s.raw, &found, C.THOLE_NO_POLL))
	if err == nil {
		s.bounds = &Bounds{
			Start: uint64(found.start), End: uint64(found.end),
			PeriodStart: uint64(found.period_start), PeriodEnd: uint64(found.period_end),
			MayLackRecords: bool(found.may_lack_records),
		}
	}
	return err
}

func (s *reading) free() {
	C.thole_reader_close(s.raw)
	s.raw = nil
}

func copyRecord(item *C.struct_thole_item) Record {
	record := Record{
		Offset:    uint64(item.offset),
		Data:      C.GoBytes(item.data, C.int(item.bytes)),
		Term:      uint64(item.term),
		Session:   uint64(item.session),
		Sequence:  uint64(item.sequence),
		Continues: bool(item.continues),
	}
	if item.time_ns != C.THOLE_NO_TIME {
		record.Time = time.Unix(0, int64(item.time_ns))
	}
	return record
}

// nanoseconds returns 0 for the zero time, and moves any other into the range of libthole.
func nanoseconds(t time.Time, least int64) C.uint64_t {
	switch {
	case t.IsZero():
		return 0
	case t.Before(time.Unix(0, least)):
		return C.uint64_t(least)
	case t.After(time.Unix(0, math.MaxInt64)):
		return math.MaxInt64
	}
	return C.uint64_t(t.UnixNano())
}
