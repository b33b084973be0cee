package thole_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"strconv"
	"strings"
	"testing"
	"time"

	"thole.example/thole"
)

func TestPipelinedRecordsKeepTheirOrderInASmallQueue(t *testing.T) {
	c := start(t)
	log := c.open(thole.Settings{QueueBytes: 64 << 10})
	var all []*thole.Pending
	var want []string
	buffer := []byte{}
	for i := 0; i < 5000; i++ {
		buffer = strconv.AppendInt(buffer[:0], int64(i), 10)
		all, want = append(all, must(log.Send(c.ctx, buffer))), append(want, string(buffer))
	}
	c.ok(log.Flush(c.ctx))
	for i, pending := range all {
		<-pending.Done()
		c.equal(must(pending.Wait()), i)
	}
	c.equal(c.stored(), want)
}

func TestBatchesAndConditions(t *testing.T) {
	c := start(t)
	log := c.connected(thole.Settings{})
	c.equal(must(log.AppendBatch(c.ctx, batch("a", "", "c"))), 1)
	failure := c.is(errorOf(log.AppendAt(c.ctx, nil, 1)), thole.ErrRefused, thole.ErrCondition)
	c.equal([]any{failure.Detail, failure.Is(thole.ErrStopped)}, []any{4, false})
	early := must(log.SendBatchAt(c.ctx, batch("x", "y"), 9))
	right := must(log.SendAt(c.ctx, []byte("d"), 4))
	must(log.SendBatch(c.ctx, batch("e", "f")))
	c.is(errorOf(early.Wait()), thole.ErrRefused, thole.ErrCondition)
	c.equal(must(right.Wait()), 4)
	c.equal(must(log.AppendBatchAt(c.ctx, batch("g"), 7)), 7)
	c.ok(log.Flush(c.ctx))
	records := c.readAll(log, thole.Range{From: 1})
	c.equal(textsOf(records), []string{"a", "", "c", "d", "e", "f", "g"})
	c.equal([]bool{records[1].Continues, records[2].Continues}, []bool{true, false})
}

func TestTheLargestRecordAndBatchComeBack(t *testing.T) {
	c := start(t)
	log := c.connected(thole.Settings{QueueBytes: 1})
	largest := bytes.Repeat([]byte("r"), 1572840)
	must(log.Append(c.ctx, largest))
	must(log.AppendBatch(c.ctx, make([][]byte, 16384)))
	for _, records := range [][][]byte{{largest, largest}, {largest, nil}, make([][]byte, 16385)} {
		c.is(errorOf(log.AppendBatch(c.ctx, records)), thole.ErrRefused, thole.ErrTooLarge)
	}
	records := c.readAll(log, thole.Range{From: 1})
	c.equal([]any{len(records), bytes.Equal(records[0].Data, largest)}, []any{16385, true})
}

func TestFlushAndCloseReportOnlyUnseenFailures(t *testing.T) {
	c := start(t)
	log := c.connected(thole.Settings{})
	c.is(errorOf(must(log.SendAt(c.ctx, nil, 9)).Wait()), thole.ErrRefused)
	c.ok(log.Flush(c.ctx))
	must(log.SendAt(c.ctx, nil, 9))
	c.is(log.Flush(c.ctx), thole.ErrCondition)
	c.ok(log.Flush(c.ctx))
	must(log.SendAt(c.ctx, nil, 9))
	c.is(log.Close(c.ctx), thole.ErrCondition)
	c.is(log.Close(c.ctx), thole.ErrCondition)
}

func TestASuccessorFencesTheSessionUntilReopen(t *testing.T) {
	c := start(t)
	old := c.connected(thole.Settings{Session: "größe 🚣"})
	session := must(c.open(thole.Settings{Session: "größe 🚣"}).Connect(c.ctx))
	c.equal([]any{session.Epoch, session.Next}, []any{2, 2})
	for i := 0; i < 2; i++ {
		c.is(errorOf(old.Append(c.ctx, nil)), thole.ErrRefused, thole.ErrFenced, thole.ErrStopped)
	}
	c.ok(old.Reopen(c.ctx))
	c.equal(must(old.Append(c.ctx, nil)), 1)
	c.ok(old.Reopen(c.ctx))
	c.equal(must(old.Connect(c.ctx)).Epoch, 3)
	record := c.readAll(old, thole.Range{From: 1})[0]
	c.equal([]any{record.Session, record.Sequence}, []any{session.ID, 2})
	c.ok(old.EndSession(c.ctx, "größe 🚣"))
	c.is(old.EndSession(c.ctx, "größe 🚣"), thole.ErrNotFound)
}

func TestRepeatedRecordsAreCompared(t *testing.T) {
	c := start(t)
	c.connected(thole.Settings{Session: "s"})
	same := c.connected(thole.Settings{Session: "s", First: 1})
	c.equal(must(same.Append(c.ctx, []byte("second"))), 1)
	c.equal(same.Uncompared(), 0)
	other := c.connected(thole.Settings{Session: "s", First: 1})
	err := errorOf(other.Append(c.ctx, []byte("other")))
	c.equal(c.is(err, thole.ErrRefused, thole.ErrDiffers, thole.ErrStopped).Detail, 1)
	lax := c.open(thole.Settings{Session: "s", First: 2, Repeats: thole.RepeatsAccept})
	c.equal(must(lax.Append(c.ctx, []byte("other"))), 1)
	ahead := c.open(thole.Settings{Session: "s", First: 9})
	c.equal(c.is(errorOf(ahead.Append(c.ctx, nil)), thole.ErrRefused, thole.ErrGap).Detail, 3)
	c.equal(c.stored(), []string{"first", "second"})
}

func TestReadersByOffsetAndTime(t *testing.T) {
	c := start(t)
	log := c.open(thole.Settings{})
	for _, text := range []string{"a", "b", "c", "d"} {
		must(log.Append(c.ctx, []byte(text)))
	}
	all := c.readAll(log, thole.Range{From: thole.Start})
	for want, span := range map[string]thole.Range{
		"bc":   {From: 1, Count: 2, Node: 1},
		"d":    {From: thole.End, Last: 1},
		"bcd":  {Last: 3},
		"b":    {From: thole.Start, Since: all[1].Time, Until: all[2].Time},
		"abcd": {Since: time.Unix(-5, 0), Until: time.Unix(1<<40, 0)},
		"":     {Until: time.Unix(0, 0)},
		"cd":   {From: 2, Previous: all[1].Fingerprint()},
	} {
		c.equal(strings.Join(textsOf(c.readAll(log, span)), ""), want)
	}
	for cause, span := range map[error]thole.Range{
		thole.ErrStale:      {From: 2, Previous: all[0].Fingerprint()},
		thole.ErrOutOfRange: {From: 9},
		thole.ErrInvalid:    {Previous: 1},
	} {
		reader := log.Read(span)
		c.is(errorOf(reader.Next(c.ctx)), cause)
		c.is(errorOf(reader.Next(c.ctx)), cause)
	}
	reader := log.Read(thole.Range{Since: all[3].Time})
	must(reader.Next(c.ctx))
	c.equal(errorOf(reader.Next(c.ctx)), io.EOF)
	bounds := must(reader.Bounds(c.ctx))
	c.equal([]uint64{bounds.Start, bounds.PeriodStart, bounds.End}, []uint64{0, 3, 4})
}

func TestATailLosesNoRecordAtADeadlineAndEndsAtClose(t *testing.T) {
	c := start(t)
	log := c.connected(thole.Settings{})
	tail := log.Read(thole.Range{From: thole.End, Follow: true})
	must(tail.Bounds(c.ctx))
	c.is(errorOf(tail.Next(c.soon())), context.DeadlineExceeded)
	must(log.Append(c.ctx, []byte("new")))
	c.equal(string(must(tail.Next(c.ctx)).Data), "new")
	time.AfterFunc(50*time.Millisecond, func() { tail.Close() })
	c.is(errorOf(tail.Next(c.ctx)), thole.ErrClosed)
	c.is(errorOf(tail.Bounds(c.ctx)), thole.ErrClosed)
	c.ok(tail.Close())
}

func TestPositionsGuardTrimsThatMakeRoomInAFullLog(t *testing.T) {
	c := start(t)
	log := c.open(thole.Settings{Session: "s"})
	c.is(errorOf(log.Position(c.ctx, "r")), thole.ErrNotFound)
	filler := make([]byte, 50000)
	for i := 0; i < 100; i++ {
		must(log.Append(c.ctx, filler))
	}
	c.equal(must(log.SetPosition(c.ctx, "r", 70)), 70)
	c.equal(must(log.RewindPosition(c.ctx, "r", 60)), 60)
	c.equal(must(log.Position(c.ctx, "r")), 60)
	c.is(errorOf(log.SetPosition(c.ctx, "r", 999)), thole.ErrOutOfRange)
	c.is(errorOf(log.Trim(c.ctx, 100)), thole.ErrBusy)
	start := must(log.TrimUpToReaders(c.ctx, 100))
	c.equal(0 < start && start <= 60, true)
	var err error
	for err == nil {
		_, err = log.Append(c.ctx, filler)
	}
	c.is(errorOf(log.Append(c.ctx, nil)), thole.ErrRefused, thole.ErrFull, thole.ErrStopped)
	c.equal(must(log.ForceTrim(c.ctx, 200)) > 60, true)
	c.eventually("the log has room", func() bool {
		return log.Reopen(c.ctx) == nil && errorOf(log.Append(c.ctx, nil)) == nil
	})
	c.ok(log.ForgetPosition(c.ctx, "r"))
	c.is(errorOf(log.Read(thole.Range{}).Next(c.ctx)), thole.ErrOutOfRange)
	last := c.readAll(log, thole.Range{Last: 1})
	c.equal(textsOf(last), []string{""})
	c.equal(len(c.readAll(log, thole.Range{Since: last[0].Time})), 1)
	trimmed := log.Read(thole.Range{Since: last[0].Time.Add(-time.Hour), Follow: true})
	c.is(errorOf(trimmed.Next(c.ctx)), thole.ErrOutOfRange)
	again := c.open(thole.Settings{Session: "s", First: 1})
	must(again.Append(c.ctx, filler))
	c.equal(again.Uncompared(), 1)
}

func TestALockHasOneHolder(t *testing.T) {
	c := start(t)
	one, other := c.open(thole.Settings{}), c.open(thole.Settings{})
	held := must(one.Lock(c.ctx, "l", time.Hour))
	c.equal(held.LeaseLeft() > time.Minute && held.Err() == nil, true)
	c.is(errorOf(one.Lock(c.ctx, "l", time.Hour)), thole.ErrBusy)
	c.is(errorOf(other.Lock(c.soon(), "l", time.Hour)), context.DeadlineExceeded)
	c.is(errorOf(other.Append(c.ctx, nil)), thole.ErrRefused, thole.ErrNoLock)
	last := must(one.Send(c.ctx, []byte("last")))
	c.ok(held.Unlock(c.ctx))
	must(last.Wait())
	c.is(held.Unlock(c.ctx), thole.ErrNoLock)
	next := must(other.Lock(c.ctx, "l", time.Hour))
	c.equal([]any{next.Token() > held.Token(), held.LeaseLeft()}, []any{true, time.Duration(0)})
	c.ok(other.Close(c.ctx))
	<-next.Done()
	must(one.Lock(c.ctx, "l", time.Hour)).Unlock(c.within(0))
	must(c.open(thole.Settings{}).Lock(c.ctx, "l", 0))
}

func TestAnAppendBelongsToOneTenure(t *testing.T) {
	c := start(t)
	log, other := c.open(thole.Settings{}), c.open(thole.Settings{})
	old := must(log.Lock(c.ctx, "l", time.Hour))
	c.equal(must(old.AppendBatchAt(c.ctx, batch("old"), 0)), 0)
	c.ok(old.Unlock(c.ctx))
	between := must(other.Lock(c.ctx, "l", time.Hour))
	locks := make(chan *thole.Lock)
	go func() { locks <- must(log.Lock(c.ctx, "l", time.Hour)) }()
	c.eventually("the client contends", func() bool {
		err := errorOf(log.Append(c.ctx, []byte("no")))
		return strings.Contains(c.is(err, thole.ErrRefused, thole.ErrNoLock).Error(), "contends")
	})
	must(between.Send(c.ctx, []byte("between")))
	c.ok(between.Unlock(c.ctx))
	held, no := <-locks, batch("no")
	for _, lock := range []*thole.Lock{old, nil, new(thole.Lock)} {
		for _, err := range []error{
			errorOf(lock.Append(c.ctx, nil)), errorOf(lock.AppendAt(c.ctx, nil, 2)),
			errorOf(lock.AppendBatch(c.ctx, no)), errorOf(lock.AppendBatchAt(c.ctx, no, 2)),
			errorOf(lock.Send(c.ctx, nil)), errorOf(lock.SendAt(c.ctx, nil, 2)),
			errorOf(lock.SendBatch(c.ctx, no)), errorOf(lock.SendBatchAt(c.ctx, no, 2)),
		} {
			c.is(err, thole.ErrRefused, thole.ErrNoLock)
		}
	}
	for _, err := range []error{
		errorOf(held.AppendAt(c.ctx, nil, 9)), errorOf(held.AppendBatchAt(c.ctx, no, 9)),
		errorOf(must(held.SendAt(c.ctx, nil, 9)).Wait()),
		errorOf(must(held.SendBatchAt(c.ctx, no, 9)).Wait()),
	} {
		c.is(err, thole.ErrRefused, thole.ErrCondition)
	}
	must(held.Append(c.ctx, []byte("a")))
	must(held.AppendBatch(c.ctx, batch("b", "c")))
	must(held.SendBatch(c.ctx, batch("d", "e")))
	must(log.Send(c.ctx, []byte("plain")))
	c.ok(log.Flush(c.ctx))
	c.equal(c.stored(), []string{"old", "between", "a", "b", "c", "d", "e", "plain"})
}

func TestNoKeyAppearsWhenAProgramPrints(t *testing.T) {
	c := start(t)
	settings := c.byAddress(c.do("address"))
	words := strings.Fields(settings.Key)
	secret, log := words[len(words)-1], c.connected(settings)
	for _, value := range []any{
		settings, &settings, []thole.Settings{settings}, struct{ Log thole.Settings }{settings},
		log, *log,
	} {
		text := fmt.Sprintf("%[1]v %+[1]v %#[1]v %[2]s %[2]q %[2]d", value, settings)
		c.equal([]any{text, strings.Contains(text, secret)}, []any{text, false})
	}
	c.equal(strings.Contains(fmt.Sprintf("%+v", settings), "Addresses:[127.0.0.1"), true)
	type service struct {
		thole.Settings
		Port int
	}
	var loaded service
	c.ok(json.Unmarshal(must(json.Marshal(service{settings, 80})), &loaded))
	c.equal([]any{loaded.Key, loaded.Port}, []any{settings.Key, 80})
}

func TestKeysAndGroups(t *testing.T) {
	c := start(t, "groups=2")
	group := uint32(0)
	for i := 0; group == 0; i++ {
		group = thole.GroupOfKey([]byte(fmt.Sprint(i)), 2)
	}
	reader, writer := c.do("key reader"), c.do("key writer")
	log := c.open(thole.Settings{Key: reader, Group: group, GroupCount: 2})
	c.equal(must(log.GroupCount(c.ctx)), 2)
	c.is(errorOf(log.Append(c.ctx, nil)), thole.ErrRefused, thole.ErrDenied, thole.ErrStopped)
	c.is(log.SetKey(c.ctx, "nonsense"), thole.ErrInvalid)
	c.ok(log.SetKey(c.ctx, writer))
	c.ok(log.Reopen(c.ctx))
	c.equal(must(log.Append(c.ctx, nil)), 0)
	c.equal(len(c.stored()), 0)
	wrong := c.open(thole.Settings{GroupCount: 3})
	c.is(errorOf(wrong.Read(thole.Range{}).Next(c.ctx)), thole.ErrDenied)
}

func TestAHostNameNeedsNoConfiguration(t *testing.T) {
	c := start(t)
	c.connected(c.byAddress(strings.Replace(c.do("address"), "127.0.0.1", "localhost", 1)))
	c.equal(c.stored(), []string{"first"})
}

func TestANodeOnIPv6(t *testing.T) {
	c := start(t, "host=[::1]")
	c.connected(c.byAddress(c.do("address")))
	c.equal(c.stored(), []string{"first"})
}

func TestMisuseReturnsErrors(t *testing.T) {
	c := start(t)
	c.is(errorOf(thole.Open(thole.Settings{Config: "missing.ini"})), fs.ErrNotExist)
	for _, settings := range []thole.Settings{
		{}, {Config: c.config + "\x00"}, {Config: c.config, Ack: -1},
		{Config: c.config, Repeats: 7},
		{Config: c.config, Group: 9}, {Config: c.config, Session: strings.Repeat("s", 41)},
	} {
		c.is(errorOf(thole.Open(settings)), thole.ErrInvalid)
	}
	log := c.open(thole.Settings{})
	var noContext context.Context
	for _, err := range []error{
		errorOf(log.Append(noContext, nil)), errorOf(log.AppendBatch(c.ctx, nil)),
		errorOf(log.AppendAt(c.ctx, nil, thole.NoOffset)), errorOf(new(thole.Pending).Wait()),
		errorOf(log.AppendBatchAt(c.ctx, batch("a"), thole.NoOffset)),
		errorOf((*thole.Client)(nil).Send(c.ctx, nil)), errorOf((*thole.Pending)(nil).Wait()),
	} {
		c.is(err, thole.ErrRefused, thole.ErrInvalid)
	}
	for _, err := range []error{
		log.Close(noContext), new(thole.Client).Close(c.ctx), (*thole.Client)(nil).Flush(c.ctx),
		errorOf(new(thole.Client).Read(thole.Range{}).Next(c.ctx)),
		errorOf(new(thole.Reader).Next(c.ctx)),
		errorOf(log.Read(thole.Range{Node: 9}).Bounds(c.ctx)),
		errorOf(log.Position(c.ctx, "")), errorOf(log.Position(c.ctx, "a\x00b")),
		errorOf(log.Position(c.ctx, strings.Repeat("p", 5000))), errorOf(thole.Resolve(c.ctx, nil)),
		errorOf(log.Lock(c.ctx, "l", -time.Second)), errorOf(log.Lock(c.ctx, "", 0)),
	} {
		c.is(err, thole.ErrInvalid)
	}
	c.is((*thole.Lock)(nil).Unlock(c.ctx), thole.ErrNoLock)
	c.equal(must(log.Append(c.ctx, nil)), 0)
	c.ok(log.Close(c.ctx))
	c.is(errorOf(log.Append(c.ctx, nil)), thole.ErrRefused, thole.ErrClosed)
	c.is(errorOf(log.Read(thole.Range{}).Next(c.ctx)), thole.ErrClosed)
}
