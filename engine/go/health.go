package thole

// #include <thole.h>
import "C"

import (
	"math"
	"time"
)

// Never is the Health.Silence of a client that has no answer yet.
const Never time.Duration = math.MaxInt64

// Health is what a client knows about its connection.
type Health struct {
	// Leader is the id of the leading node, or 0 if the client knows none.
	Leader uint32

	// Silence is the age of the last answer of a node, or Never. An idle client asks nothing.
	Silence time.Duration

	// QueuedBytes is the size of the records without a final outcome.
	QueuedBytes uint64

	// Retransmissions counts since Open.
	Retransmissions uint64

	// LogEnd is the newest end of the log that a reader of the client has heard, or NoOffset.
	LogEnd uint64

	// IsCutOff says that the client has waited about a second or more for a working leader, or is
	// closed. It is false on a quiet log, and while the client is idle.
	IsCutOff bool

	_ struct{}
}

var closedHealth = Health{Silence: Never, LogEnd: NoOffset, IsCutOff: true}

// Health never waits, and sends nothing.
func (c *Client) Health() Health {
	if c == nil || c.owner == nil {
		return closedHealth
	}
	q := &c.owner.queue
	q.mutex.Lock()
	defer q.mutex.Unlock()
	health := q.health
	health.QueuedBytes += q.ownBytes
	if health.Silence != Never {
		health.Silence += time.Since(c.owner.openedAt) - q.healthAt
	}
	return health
}

// publishHealth precedes the answers of a turn, so that their callers see no older health.
func (o *owner) publishHealth() {
	C.thole_get_health(o.raw, o.health) // Only a wrong size makes it fail.
	health := Health{
		Leader: uint32(o.health.leader), Silence: Never, QueuedBytes: uint64(o.health.queued_bytes),
		Retransmissions: uint64(o.health.retransmissions), LogEnd: uint64(o.health.log_end),
		IsCutOff: bool(o.health.is_cut_off),
	}
	if o.health.silent_ns != C.THOLE_NEVER {
		health.Silence = time.Duration(o.health.silent_ns)
	}
	o.setHealth(health)
}

func (o *owner) setHealth(health Health) {
	q := &o.queue
	q.mutex.Lock()
	defer q.mutex.Unlock()
	q.health, q.healthAt = health, o.now
	q.ownBytes -= o.writer.passedBytes
	o.writer.passedBytes = 0
}
