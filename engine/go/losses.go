package thole

// #include <thole.h>
import "C"

import "fmt"

// failuresMax bounds the failures that wait for a Flush or a Wait.
const failuresMax = 1 << 16

// losses are the failures that the program may not know of. Flush and Close report them.
type losses struct {
	failures []*Pending // Of Send, since the last report.
	overflow *Error     // So many failures were unseen that later ones are not kept.

	// Counts of failed early records.
	earlyReported uint64
	earlyCleared  uint64 // These were reported, and their session was reopened.
}

func (l *losses) add(p *Pending) {
	if l.overflow == nil && len(l.failures) == failuresMax {
		if l.failures = l.unseen(); len(l.failures) > failuresMax/2 {
			l.overflow, l.failures = l.failures[0].err, nil
		}
	}
	if l.overflow == nil {
		l.failures = append(l.failures, p)
	}
}

func (l *losses) unseen() (unseen []*Pending) {
	for _, p := range l.failures {
		if !p.isSeen.Load() {
			unseen = append(unseen, p)
		}
	}
	return unseen
}

// report never returns ErrRefused, because other records of the flush may be in the log.
func (l *losses) report() *Error {
	first, outcome := l.overflow, ErrUnknown
	if unseen := l.unseen(); len(unseen) > 0 {
		first, outcome = unseen[0].err, nil
		for _, p := range unseen {
			if p.err.outcome == ErrUnknown {
				outcome = ErrUnknown
			}
		}
	}
	l.failures, l.overflow = nil, nil
	if first == nil {
		return nil
	}
	err := first.with(outcome)
	err.text, err.late = "a Send has failed: "+err.text, nil
	return err
}

func (o *owner) early() C.struct_thole_early {
	early := C.struct_thole_early{size: C.sizeof_struct_thole_early}
	C.thole_get_early(o.raw, &early) // Only a wrong size makes it fail.
	return early
}

// reportEarly follows thole_flush(), which the owner cannot call because it waits.
func (o *owner) reportEarly() *Error {
	early := o.early()
	if uint64(early.failed) == o.losses.earlyCleared {
		return nil
	}
	offset := uint64(C.thole_unconfirmed_offset(o.raw))
	err := newError(causeOfReason[early.reason], fmt.Sprintf(
		"the early records from offset %d (sequence number %d) on may be lost or at other "+
			"offsets: %s. Look for them after the last confirmed record, and continue with Reopen",
		offset, early.failed_sequence, C.GoString(C.thole_reason_name(early.reason))))
	err.Sequence, err.Detail = uint64(early.failed_sequence), offset
	err.isStopped = o.session().stopped != C.THOLE_NONE
	o.losses.earlyReported = uint64(early.failed)
	if !err.isStopped {
		o.losses.earlyCleared = o.losses.earlyReported
	}
	return err.with(ErrUnknown)
}

// endRepeats fails if trimmed repeats have succeeded, and no later repeat has matched.
func (o *owner) endRepeats() *Error {
	if C.thole_end_repeats(o.raw) == 0 {
		return nil
	}
	err := newError(ErrDiffers, goText(C.thole_error_text(o.raw)))
	err.Detail, err.isStopped = C.THOLE_UNCOMPARED, true
	return err.with(ErrUnknown)
}

// unconfirmed returns the error of a Close that does not wait for the early records, if any remain.
func (o *owner) unconfirmed() *Error {
	early := o.early()
	count := early.replicated - early.confirmed - early.failed
	if count == 0 {
		return nil
	}
	err := newError(ErrUnconfirmed, fmt.Sprintf(
		"Close has given up before the commit of the last %d of the early records. Look for them "+
			"in the log", count))
	err.Detail = NoOffset
	return err.with(ErrUnknown)
}
