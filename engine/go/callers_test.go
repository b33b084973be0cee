package thole_test

import (
	"context"
	"sync"
	"testing"

	"thole.example/thole"
)

// worker returns a function that runs each call on the same new goroutine, and waits for it.
func (c *cluster) worker() func(func() error) error {
	calls, results := make(chan func() error), make(chan error)
	c.Cleanup(func() { close(calls) })
	go func() {
		for call := range calls {
			results <- call()
		}
	}()
	return func(call func() error) error {
		calls <- call
		return <-results
	}
}

func TestNeitherAnotherFlushNorReopenHidesALoss(t *testing.T) {
	c := start(t)
	log, worker := c.connected(thole.Settings{Session: "s"}), c.worker()
	flush := func() error { return log.Flush(c.ctx) }
	must(c.open(thole.Settings{Session: "s"}).Connect(c.ctx))
	c.ok(worker(func() error { return errorOf(log.SendBatch(c.ctx, batch("a", "b"))) }))
	c.is(flush(), thole.ErrFenced, thole.ErrStopped)
	must(log.Send(c.ctx, nil)) // The stopped session gives it no completion.
	c.is(flush(), thole.ErrFenced, thole.ErrStopped)
	c.ok(log.Reopen(c.ctx))
	c.ok(flush())
	c.is(worker(flush), thole.ErrFenced)
	c.ok(worker(flush))
}

func TestEachOfManyGoroutinesLearnsOfItsExpiredRecords(t *testing.T) {
	c := start(t)
	log := c.connected(thole.Settings{})
	c.behindACondition(log)
	ctx, cancel := context.WithCancel(c.ctx)
	var sent, withdrawn sync.WaitGroup
	isResumed, results := make(chan struct{}), make(chan [2]error)
	for i := 0; i < 20; i++ {
		sent.Add(1)
		withdrawn.Add(1)
		go func() {
			var last *thole.Pending
			for i := 0; i < 1000; i++ { // Together they are more than libthole takes.
				last = must(log.Send(ctx, []byte("no")))
			}
			sent.Done()
			<-last.Done()
			withdrawn.Done()
			<-isResumed
			results <- [2]error{log.Flush(c.ctx), log.Flush(c.ctx)}
		}()
	}
	sent.Wait()
	cancel()
	withdrawn.Wait()
	c.do("resume")
	close(isResumed)
	for i := 0; i < 20; i++ {
		flushes := <-results
		c.is(flushes[0], context.Canceled)
		c.ok(flushes[1])
	}
	c.equal(c.stored(), []string{"first", "sent"})
}

func TestALossOfAnEndedGoroutineFailsOneFlush(t *testing.T) {
	c := start(t)
	log := c.connected(thole.Settings{})
	results := make(chan error)
	for i := 0; i < 20; i++ { // The runtime reuses their descriptors.
		go func() { results <- errorOf(log.SendAt(c.ctx, nil, 9)) }()
		c.ok(<-results)
		c.is(log.Flush(c.ctx), thole.ErrCondition)
		go func() { results <- log.Flush(c.ctx) }()
		c.ok(<-results)
	}
	c.ok(log.Close(c.ctx))
}

func TestAReceivedFailureFailsNoFlush(t *testing.T) {
	c := start(t)
	log := c.connected(thole.Settings{})
	c.is(errorOf(log.AppendBatchAt(c.ctx, batch("a", "b"), 9)), thole.ErrRefused)
	late := must(log.SendBatchAt(c.ctx, batch("a", "b"), 9))
	<-late.Done()
	c.is(errorOf(late.Wait()), thole.ErrRefused)
	c.do("pause")
	c.is(errorOf(log.AppendAt(c.soon(), nil, 9)), thole.ErrUnknown) // It is refused later.
	c.is(errorOf(must(log.Send(c.soon(), nil)).Wait()), thole.ErrRefused)
	c.do("resume")
	c.ok(log.Flush(c.ctx))
	c.ok(log.Close(c.ctx))
}

func TestAFlushThatIsGivenUpKeepsItsLosses(t *testing.T) {
	c := start(t)
	log := c.connected(thole.Settings{})
	<-must(log.SendAt(c.ctx, nil, 9)).Done()
	c.is(log.Flush(c.within(0)), context.DeadlineExceeded)
	c.behindACondition(log)
	c.do("resume")
	c.is(log.Flush(c.ctx), thole.ErrCondition)
}

func TestALaterCloseReportsTheLossOfItsGoroutine(t *testing.T) {
	c := start(t)
	log, worker := c.connected(thole.Settings{}), c.worker()
	c.ok(worker(func() error { return errorOf(log.SendAt(c.ctx, nil, 9)) }))
	c.is(log.Flush(c.ctx), thole.ErrCondition)
	c.ok(log.Close(c.ctx))
	c.is(worker(func() error { return log.Close(c.ctx) }), thole.ErrCondition)
}

func TestCloseWithAnEndedContextStillStoresRecordsOrSaysSo(t *testing.T) {
	c := start(t)
	c.eventually("a Close stores its record", func() bool { // A busy machine may need longer.
		log := c.connected(thole.Settings{})
		must(log.Send(c.ctx, []byte("last")))
		return log.Close(c.within(0)) == nil
	})
	c.equal(textsOf(c.readAll(c.open(thole.Settings{}), thole.Range{Last: 1})), []string{"last"})
	log := c.connected(thole.Settings{})
	c.do("pause")
	c.sendOut(c.ctx, log, "sent")
	c.is(log.Close(c.within(0)), thole.ErrUnknown, thole.ErrClosed)
}

func TestADeferredCloseDoesNotHoldUpAPanic(t *testing.T) {
	c := start(t)
	log := c.connected(thole.Settings{})
	c.do("pause")
	c.sendOut(c.ctx, log, "sent")
	defer func() {
		c.equal([]any{recover(), c.ctx.Err()}, []any{"the program's own", nil})
		c.is(log.Close(c.ctx), thole.ErrUnknown, thole.ErrClosed)
	}()
	defer log.Close(c.ctx)
	panic("the program's own")
}
