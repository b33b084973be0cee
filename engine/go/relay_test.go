package thole

import "testing"

func TestACallerWithoutACPUHoldsUpNoOtherAnswer(t *testing.T) {
	var r relay
	var waits []<-chan struct{}
	for i := 0; i < 3; i++ {
		p := &Pending{queue: new(queue)}
		waits = append(waits, p.Done())
		r.add(p)
		p.settle(0, nil)
	}
	r.run() // No caller passes the relay on.
	for i, done := range waits {
		if !isClosed(done) {
			t.Errorf("caller %d still waits", i)
		}
	}
}
