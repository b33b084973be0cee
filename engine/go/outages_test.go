package thole_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"thole.example/thole"
)

// behindACondition sends a record that keeps the client from sending later ones in an outage.
func (c *cluster) behindACondition(log *thole.Client) *thole.Pending {
	c.do("pause")
	pending := must(log.SendAt(c.ctx, []byte("sent"), 1))
	c.is(log.Flush(c.soon()), thole.ErrUnknown, context.DeadlineExceeded)
	return pending
}

func TestADeadlineWithdrawsOnlyItsUnsentRecord(t *testing.T) {
	c := start(t)
	log := c.connected(thole.Settings{})
	c.behindACondition(log)
	want := []string{"first", "sent"}
	var unwatched []*thole.Pending
	ctx, cancel := context.WithCancel(c.ctx)
	for i := 0; i < 200; i++ {
		want = append(want, fmt.Sprint(i), "")
		must(log.SendBatch(c.ctx, batch(fmt.Sprint(i), "")))
		unwatched = append(unwatched, must(log.SendBatch(ctx, batch("no", "no"))))
	}
	err := errorOf(log.Append(c.soon(), []byte("no")))
	c.is(err, thole.ErrRefused, context.DeadlineExceeded)
	cancel()
	for _, pending := range unwatched {
		<-pending.Done()
		c.is(errorOf(pending.Wait()), thole.ErrRefused, context.Canceled)
	}
	c.do("resume")
	c.ok(log.Flush(c.ctx))
	c.equal(c.stored(), want)
}

func TestASentRecordIsUnknownUntilItIsResolved(t *testing.T) {
	c := start(t)
	log := c.connected(thole.Settings{})
	c.do("pause")
	ctx, cancel := context.WithCancel(c.ctx)
	pending := c.sendOut(ctx, log, "sent")
	cancel()
	err := fmt.Errorf("wrapped: %w", errorOf(pending.Wait()))
	c.is(err, thole.ErrUnknown, context.Canceled)
	c.is(errorOf(thole.Resolve(c.soon(), err)), thole.ErrUnknown)
	c.is(errorOf(log.SetPosition(c.soon(), "r", 0)), thole.ErrUnknown, context.DeadlineExceeded)
	silent := errorOf(log.Read(thole.Range{}).Next(c.within(time.Second)))
	c.equal(strings.Contains(silent.Error(), "`thole "), true) // It names a remedy.
	c.do("resume")
	c.equal(must(thole.Resolve(c.ctx, err)), 1)
	c.equal(c.stored(), []string{"first", "sent"})
}

func TestANumberedRecordKeepsItsPlaceAfterItsDeadline(t *testing.T) {
	c := start(t)
	log := c.connected(thole.Settings{Session: "s", First: 1})
	c.behindACondition(log)
	c.is(errorOf(log.Append(c.soon(), []byte("third"))), thole.ErrUnknown)
	c.do("resume")
	must(log.Append(c.ctx, []byte("fourth")))
	c.equal(c.stored(), []string{"first", "sent", "third", "fourth"})
}

func TestAFullQueueHoldsUpSendsUntilTheirDeadlineOrClose(t *testing.T) {
	c := start(t)
	log := c.connected(thole.Settings{QueueBytes: 10 << 10})
	sent := c.behindACondition(log)
	unsent := must(log.Send(c.ctx, make([]byte, 9<<10)))
	err := errorOf(log.Send(c.soon(), make([]byte, 1<<10)))
	c.is(err, thole.ErrRefused, context.DeadlineExceeded)
	waiting := make(chan error)
	go func() { waiting <- errorOf(log.Send(c.ctx, make([]byte, 1<<10))) }()
	c.is(errorOf(log.Connect(c.within(0))), context.DeadlineExceeded)
	time.Sleep(50 * time.Millisecond) // The result is the same if Close comes first.
	c.is(log.Close(c.soon()), thole.ErrUnknown, thole.ErrClosed)
	c.is(<-waiting, thole.ErrRefused, thole.ErrClosed)
	c.is(errorOf(sent.Wait()), thole.ErrUnknown, thole.ErrClosed)
	c.is(errorOf(unsent.Wait()), thole.ErrRefused, thole.ErrClosed)
}

func TestAnOutageLongerThanTheLimitOfLibtholeEnds(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes 35 s")
	}
	c := start(t)
	named := strings.Replace(c.do("address"), "127.0.0.1", "localhost", 1) // It is looked up again.
	log := c.connected(c.byAddress(named))
	tail := log.Read(thole.Range{From: 1, Follow: true})
	c.do("kill")
	pending := must(log.Send(c.ctx, []byte("patient")))
	c.is(errorOf(tail.Next(c.within(35*time.Second))), context.DeadlineExceeded)
	c.do("start")
	c.equal(must(pending.Wait()), 1)
	c.equal(string(must(tail.Next(c.ctx)).Data), "patient")
}

func TestAnOutageTakesTheLockAndTheClientGetsItAgain(t *testing.T) {
	c := start(t)
	log := c.open(thole.Settings{})
	lost := must(log.Lock(c.ctx, "l", 2*time.Second))
	c.do("pause")
	pending := must(log.Send(c.ctx, []byte("in flight")))
	<-lost.Done()
	c.is(lost.Err(), thole.ErrNoLock)
	c.do("resume")
	held := must(log.Lock(c.ctx, "l", 2*time.Second))
	<-pending.Done()
	c.is(lost.Unlock(c.ctx), thole.ErrNoLock)
	c.equal(held.Token() > lost.Token(), true)
	must(log.Append(c.ctx, nil))
	c.do("pause")
	c.ok(log.Close(c.ctx))
}

func TestASendThatWaitsForRoomDoesNotOutlastItsTenure(t *testing.T) {
	c := start(t)
	log := c.open(thole.Settings{QueueBytes: 1})
	lost := must(log.Lock(c.ctx, "l", 2*time.Second))
	c.do("pause")
	must(lost.Send(c.ctx, []byte("in flight")))
	results := make(chan error)
	go func() { results <- errorOf(lost.Append(c.ctx, []byte("no"))) }()
	go func() { results <- errorOf(log.Append(c.ctx, []byte("no"))) }()
	<-lost.Done()
	c.do("resume")
	must(must(log.Lock(c.ctx, "l", time.Hour)).Append(c.ctx, nil))
	c.is(<-results, thole.ErrRefused, thole.ErrNoLock)
	c.is(<-results, thole.ErrRefused, thole.ErrNoLock)
}

func TestHealthAndDeadlinesTellADeadClusterFromAQuietOne(t *testing.T) {
	c := start(t)
	log, standby := c.open(thole.Settings{}), c.open(thole.Settings{})
	must(must(log.Lock(c.ctx, "l", time.Hour)).Append(c.ctx, []byte("first")))
	tail := log.Read(thole.Range{Follow: true})
	must(tail.Next(c.ctx))
	areCutOff := func(limit time.Duration) [2]bool {
		locked := make(chan error)
		go func() { locked <- errorOf(standby.Lock(c.within(limit), "l", time.Hour)) }()
		read := c.is(errorOf(tail.Next(c.within(limit))), context.DeadlineExceeded)
		lock := c.is(<-locked, context.DeadlineExceeded)
		return [2]bool{read.Is(thole.ErrUnavailable), lock.Is(thole.ErrUnavailable)}
	}
	c.equal(areCutOff(2*time.Second), [2]bool{})
	health := log.Health()
	c.equal([]any{health.Leader, health.QueuedBytes, health.LogEnd, health.IsCutOff},
		[]any{1, 0, 1, false})
	c.do("pause")
	health = c.open(thole.Settings{}).Health()
	c.equal([]any{health.Leader, health.Silence, health.LogEnd},
		[]any{0, thole.Never, thole.NoOffset})
	must(log.Send(c.ctx, make([]byte, 1000)))
	c.equal(log.Health().QueuedBytes >= 1000, true)
	c.eventually("both are cut off", func() bool {
		return areCutOff(300*time.Millisecond) == [2]bool{true, true}
	})
	health = log.Health()
	c.equal([]bool{health.IsCutOff, health.Retransmissions > 0, health.Silence != thole.Never},
		[]bool{true, true, true})
	c.do("resume")
	must(tail.Next(c.ctx))
	c.ok(log.Flush(c.ctx))
	health = log.Health()
	c.equal([]any{health.QueuedBytes, health.LogEnd, health.IsCutOff}, []any{0, 2, false})
	c.ok(log.Close(c.ctx))
	c.equal([]bool{log.Health().IsCutOff, new(thole.Client).Health().IsCutOff}, []bool{true, true})
}

// earlyRecord returns a client whose record at offset 1 is acknowledged, but on no disk.
func (c *cluster) earlyRecord() *thole.Client {
	log := c.connected(thole.Settings{Ack: thole.AckEarly, Session: "s"})
	c.do("hold_disks")
	c.equal(must(log.Append(c.ctx, []byte("early"))), 1)
	c.is(log.Flush(c.soon()), thole.ErrUnknown, context.DeadlineExceeded)
	return log
}

func TestAnEarlyRecordOutlastsAPowerCut(t *testing.T) {
	c := start(t, "count=2")
	log := c.earlyRecord()
	c.do("kill")
	c.do("free_disks")
	c.do("start")
	c.ok(log.Close(c.ctx))
	c.equal(c.stored(), []string{"first", "early"})
}

func TestACloseThatGivesUpReportsEarlyRecords(t *testing.T) {
	c := start(t, "count=2")
	c.is(c.earlyRecord().Close(c.soon()), thole.ErrUnknown, thole.ErrUnconfirmed)
}

func TestFlushReportsALostEarlyRecordUntilReopen(t *testing.T) {
	c := start(t, "count=2")
	log := c.earlyRecord()
	c.do("kill")
	c.do("free_disks")
	c.do("start_anew")
	for i := 0; i < 2; i++ {
		failure := c.is(log.Flush(c.ctx), thole.ErrUnknown, thole.ErrUnconfirmed, thole.ErrStopped)
		c.equal(failure.Detail, 1)
	}
	c.is(errorOf(log.Append(c.ctx, nil)), thole.ErrRefused, thole.ErrUnconfirmed)
	c.ok(log.Reopen(c.ctx))
	must(log.Append(c.ctx, nil))
	c.ok(log.Close(c.ctx))
}

func TestHastyCallersLearnTheTruthAcrossAFailoverAndCloses(t *testing.T) {
	c := start(t, "count=3")
	log := c.open(thole.Settings{})
	var mutex sync.Mutex
	var all sync.WaitGroup
	var successes atomic.Int64
	offsets, refused := map[string]uint64{}, map[string]bool{}
	for caller := 0; caller < 32; caller++ {
		all.Add(1)
		go func(caller int) {
			defer all.Done()
			limit := time.Duration(1+caller*caller) * 50 * time.Microsecond
			for i, err := 0, error(nil); !errors.Is(err, thole.ErrClosed); i++ {
				text, offset := fmt.Sprint(caller, "-", i), uint64(0)
				ctx, cancel := context.WithTimeout(c.ctx, limit)
				offset, err = log.AppendBatch(ctx, batch(text, text+"+")[:1+i%2])
				if cancel(); caller%2 == 0 && errors.Is(err, thole.ErrUnknown) {
					offset, err = thole.Resolve(c.ctx, err)
				}
				mutex.Lock()
				if refused[text] = errors.Is(err, thole.ErrRefused); err == nil {
					offsets[text] = offset
					successes.Add(1)
				}
				mutex.Unlock()
			}
		}(caller)
	}
	c.eventually("appends succeed", func() bool { return successes.Load() > 300 })
	c.do("kill_leader")
	before := successes.Load()
	c.eventually("appends succeed again", func() bool { return successes.Load() > before+300 })
	go log.Close(c.within(0))
	log.Close(c.ctx)
	all.Wait()
	stored, seen := c.stored(), map[string]bool{}
	for _, text := range stored {
		c.equal([]any{text, seen[text], refused[text]}, []any{text, false, false})
		seen[text] = true
	}
	for text, offset := range offsets {
		c.equal(stored[offset], text)
	}
}

// resources are the goroutines, the descriptors, and the MiB of all mappings.
func resources() [3]int {
	count := 0
	for _, line := range strings.Split(string(must(os.ReadFile("/proc/self/smaps"))), "\n") {
		if words := strings.Fields(line); len(words) == 3 && words[0] == "Size:" {
			count += must(strconv.Atoi(words[1]))
		}
	}
	return [3]int{runtime.NumGoroutine(), len(must(os.ReadDir("/proc/self/fd"))), count >> 10}
}

func TestClosedAndDroppedClientsAndReadersLeakNothing(t *testing.T) {
	c := start(t)
	kept := c.connected(thole.Settings{})
	use := func(count int) {
		for i := 0; i < count; i++ {
			log := must(thole.Open(thole.Settings{Config: c.config}))
			must(log.Send(c.ctx, nil))
			for _, client := range []*thole.Client{log, kept, kept, kept} {
				must(client.Read(thole.Range{Follow: true}).Next(c.ctx))
			}
			if i%2 == 0 {
				c.ok(log.Close(c.ctx))
			}
		}
	}
	before := resources()
	use(100) // They map 2 GiB for the clients, and as much for the readers.
	c.eventually("all is freed", func() bool {
		runtime.GC()
		now := resources()
		return now[0] <= before[0] && now[1] <= before[1] && now[2] < before[2]+slackMiB
	})
	c.eventually("dropped clients have appended", func() bool { return len(c.stored()) == 101 })
}

// slackMiB is for the stacks and heaps of new threads.
const slackMiB = 800
