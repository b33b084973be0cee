package thole

// #include <thole.h>
import "C"

import (
	"fmt"
	"syscall"
)

// addLoss records a failure for which libthole has no completion.
func (o *owner) addLoss(p *Pending, err *Error) {
	errno, _ := err.cause.(syscall.Errno)
	loss := C.struct_thole_loss{
		size: C.sizeof_struct_thole_loss, caller: C.uint64_t(p.caller), tag: C.uint64_t(p.number),
		outcome: C.THOLE_REFUSED, code: C.int(errno),
	}
	if err.outcome == ErrUnknown {
		loss.outcome = C.THOLE_UNKNOWN
	}
	for code, cause := range knownCodes {
		if cause == err.cause {
			loss.code = code
		}
	}
	if err.isStopped {
		loss.reason = o.session().stopped
	}
	text := C.CString(err.text)
	defer freeTexts(text)
	C.thole_add_loss(o.raw, &loss, text) // Without memory it still fails the flush.
}

// verdict returns the result of a Flush or Close of this caller, and the mark for its release. It
// never returns ErrRefused, because other records of the caller may be in the log.
func (o *owner) verdict(caller uint64, isClosing bool) (*Error, C.uint64_t) {
	loss := C.struct_thole_loss{size: C.sizeof_struct_thole_loss, caller: C.uint64_t(caller)}
	if C.thole_get_losses(o.raw, &loss, C.bool(isClosing)) == 0 {
		return nil, loss.mark
	}
	err := newError(causeOfReason[loss.reason], goText(C.thole_error_text(o.raw)))
	err.Sequence, err.Detail = uint64(loss.sequence), uint64(loss.detail)
	if err.cause == nil {
		err.cause = causeOfCode(loss.code)
	}
	if loss.kind == C.THOLE_LOSS_APPEND {
		err.text = fmt.Sprintf("%d of the appends failed. The first: %s", loss.count, err.text)
	}
	stopped := o.session().stopped
	err.isStopped = stopped != C.THOLE_NONE &&
		(stopped == loss.reason || loss.kind != C.THOLE_LOSS_APPEND)
	if loss.has_unknown {
		err.outcome = ErrUnknown
	}
	return err, loss.mark
}
