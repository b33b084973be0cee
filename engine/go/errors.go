package thole

// #include <errno.h>
// #include <thole.h>
import "C"

import (
	"context"
	"errors"
	"strings"
	"syscall"
)

// The outcomes of a failed append.
var (
	// ErrRefused says that the record is not in the log, and never will be.
	ErrRefused = errors.New("thole: refused")

	// ErrUnknown says that the record is in the log once or not at all. After another call it says
	// that the call, or an append for which it has waited, may still take effect.
	ErrUnknown = errors.New("thole: the outcome is unknown")
)

// ErrStopped says that the session has stopped, so that no later record overtakes a failed one. All
// appends fail until [Client.Reopen], or under a lock until the next [Client.Lock]. The error also
// matches the cause of the stop.
var ErrStopped = errors.New("thole: the session has stopped")

// The causes of errors. Other causes are the error of a context, and a [syscall.Errno].
var (
	// ErrBusy says that the client uses another lock, or that a position prevents a trim.
	ErrBusy = errors.New("thole: busy")

	// ErrClosed says that the client or the reader is closed.
	ErrClosed = errors.New("thole: closed")

	// ErrCondition says that the expected offset was not the log's end, which is Error.Detail.
	ErrCondition = errors.New("thole: the condition has failed")

	// ErrDenied says that the nodes refuse the key, or that Settings.GroupCount is wrong.
	ErrDenied = errors.New("thole: denied")

	// ErrDiffers says that this repeated record, or an earlier one, is not the one that the log has
	// for its number. Error.Detail is the offset of the stored record, or NoOffset. With
	// ErrUnknown it says that repeated records are trimmed, and that no later repeat has matched.
	ErrDiffers = errors.New("thole: a repeated record differs")

	// ErrExpired says that the session no longer exists, or has forgotten the outcome.
	ErrExpired = errors.New("thole: the session has expired")

	// ErrFenced says that another client has taken the session or the lock.
	ErrFenced = errors.New("thole: fenced")

	// ErrFull says that the log is full, or that the cluster stores no further name.
	ErrFull = errors.New("thole: the log is full")

	// ErrGap says that Settings.First skips numbers. Error.Detail is the expected number.
	ErrGap = errors.New("thole: sequence numbers were skipped")

	// ErrInvalid says that an argument or a setting is wrong.
	ErrInvalid = errors.New("thole: invalid argument")

	// ErrMoved says that the cluster has lost an early record, which has then committed at another
	// offset. Error.Detail is the offset that its append has returned.
	ErrMoved = errors.New("thole: an early record has moved")

	// ErrNoLock says that the client has lost or released its lock, or still contends for it.
	ErrNoLock = errors.New("thole: the client holds no lock")

	// ErrNotFound says that there is no position or session of this name.
	ErrNotFound = errors.New("thole: not found")

	// ErrOutOfRange says that an offset or a part of a period is trimmed, or that an offset lies
	// after the end of the log.
	ErrOutOfRange = errors.New("thole: the offset is out of range")

	// ErrStale says that the log has another history than the one that was read before.
	ErrStale = errors.New("thole: the log has another history")

	// ErrTooLarge says that a record or a batch exceeds a limit.
	ErrTooLarge = errors.New("thole: too large")

	// ErrUnavailable says that the cluster is too slow for a lease, or that its nodes conflict.
	// With context.DeadlineExceeded it says that the client is cut off: see Health.IsCutOff.
	ErrUnavailable = errors.New("thole: the cluster is unavailable")

	// ErrUnconfirmed says that the log may lack early records. Error.Detail is the offset that the
	// append of the first one has returned, or NoOffset if Close has given up.
	ErrUnconfirmed = errors.New("thole: early records are unconfirmed")

	// ErrUnsupported says that a leader of version 0.9.0 awaits `thole upgrade`, or that an
	// optional library is missing.
	ErrUnsupported = errors.New("thole: unsupported")
)

var causeOfReason = map[uint32]error{
	C.THOLE_TIMED_OUT:   ErrUnavailable,
	C.THOLE_CONDITION:   ErrCondition,
	C.THOLE_FENCED:      ErrFenced,
	C.THOLE_EXPIRED:     ErrExpired,
	C.THOLE_FULL:        ErrFull,
	C.THOLE_GAP:         ErrGap,
	C.THOLE_UNSUPPORTED: ErrUnsupported,
	C.THOLE_DENIED:      ErrDenied,
	C.THOLE_MOVED:       ErrMoved,
	C.THOLE_UNCONFIRMED: ErrUnconfirmed,
	C.THOLE_DIFFERS:     ErrDiffers,
}

// The last three codes let libthole keep the losses whose causes only this package knows.
var knownCodes = map[C.int]error{
	C.EACCES:    ErrDenied,
	C.EBUSY:     ErrBusy,
	C.EINVAL:    ErrInvalid,
	C.EPERM:     ErrInvalid,
	C.EIO:       ErrUnconfirmed,
	C.EMSGSIZE:  ErrTooLarge,
	C.ENOENT:    ErrNotFound,
	C.ENOLCK:    ErrNoLock,
	C.ENOSPC:    ErrFull,
	C.ENOTSUP:   ErrUnsupported,
	C.ERANGE:    ErrOutOfRange,
	C.ESTALE:    ErrStale,
	C.ETIMEDOUT: ErrUnavailable,
	C.ECANCELED: context.Canceled,
	C.ETIME:     context.DeadlineExceeded,
	C.EBADF:     ErrClosed,
}

func causeOfCode(code C.int) error {
	if cause, isKnown := knownCodes[code]; isKnown {
		return cause
	}
	return syscall.Errno(code)
}

// Error is the type of all errors of this package except [io.EOF]. Test it with [errors.Is], and
// get its fields with [errors.As].
type Error struct {
	// Sequence is the number of the record in its session, or of the first record of a batch. It is
	// 0 unless the cluster or a stop of the session has ended the append.
	Sequence uint64

	// Detail is a number that belongs to some causes, such as ErrCondition.
	Detail uint64

	text      string
	cause     error
	outcome   error // ErrRefused, ErrUnknown or nil.
	isStopped bool
	isCutOff  bool
	late      *Pending // It gets the final outcome of an abandoned record.
}

// Error names the outcome, the cause and often a remedy.
func (e *Error) Error() string {
	switch e.outcome {
	case ErrRefused:
		return "thole: refused: " + e.text
	case ErrUnknown:
		return "thole: unknown outcome: " + e.text
	}
	return "thole: " + e.text
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.cause }

// Is lets [errors.Is] match [ErrRefused], [ErrUnknown], [ErrStopped] and [ErrUnavailable].
func (e *Error) Is(target error) bool {
	return (e.outcome != nil && target == e.outcome) || (e.isStopped && target == ErrStopped) ||
		(e.isCutOff && target == ErrUnavailable)
}

func newError(cause error, text string) *Error { return &Error{cause: cause, text: text} }

func closedError() *Error { return newError(ErrClosed, "the client is closed") }

func contextError(cause error) *Error { return newError(cause, cause.Error()) }

// with returns a copy that has this outcome.
func (e *Error) with(outcome error) *Error {
	changed := *e
	changed.outcome = outcome
	return &changed
}

// orNil keeps a nil pointer from becoming an error that is not nil.
func (e *Error) orNil() error {
	if e == nil {
		return nil
	}
	return e
}

var goNames = strings.NewReplacer(
	"thole_reopen()", "Reopen", "thole_flush()", "Flush", "thole_lock()", "Lock",
	"thole_unlock()", "Unlock", "thole_set_first()", "Settings.First",
	"settings.memory_bytes", "Settings.MemoryBytes", "settings.session", "Settings.Session",
	"range.stale", "Range.Stale", "range.accept_trimmed", "Range.AcceptTrimmed",
	"range.linearizable", "Range.Linearizable", "range.node", "Range.Node",
	"THOLE_REPEATS_ACCEPT", "RepeatsAccept")

// goText copies a message of libthole, and gives its remedies the names of this package.
func goText(text *C.char) string { return goNames.Replace(C.GoString(text)) }

// checkTexts refuses texts that C would cut short.
func checkTexts(texts ...string) *Error {
	for _, text := range texts {
		if strings.IndexByte(text, 0) >= 0 {
			return newError(ErrInvalid, "a name, a path or a key contains a zero byte")
		}
	}
	return nil
}
