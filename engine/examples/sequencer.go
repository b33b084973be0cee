// sequencer.go: gives each order the next number, exactly once, also across a takeover. One copy
// holds a lock and appends. The others are standbys. SOURCE is a clone of thole's repository.
//
//	go mod init sequencer && go mod edit -replace thole.example/thole="$SOURCE/engine/go" && go mod tidy && go build sequencer.go
//	./sequencer CONFIG 127.0.0.1:8080
//	curl -d '3 oars' 127.0.0.1:8080/ID
//
// The answer is the order's number, which is its offset in the log. After any other result, repeat
// the request with the same ID at any copy. A repeat within the window gets the first number.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"thole.example/thole"
)

const (
	window        = 10 * time.Minute // Far longer than senders repeat, and than clocks differ.
	lease         = 2 * time.Second
	orderBytesMax = 1024
	batchMax      = 256
)

type order struct {
	id, record string
	number     chan uint64 // It gets nothing if the outcome is unknown.
}

type entry struct {
	id     string
	number uint64
	time   time.Time
}

type sequencer struct {
	client   *thole.Client
	orders   chan order
	isHolder atomic.Bool

	// The state has only committed records. Only the goroutine of run uses it.
	next    uint64            // The offset of the next record.
	numbers map[string]uint64 // By id.
	entries []entry           // The same ids, oldest first.
}

// apply adds the record at s.next, and forgets the ids that have left the window.
func (s *sequencer) apply(record []byte, at time.Time) {
	id, _, _ := strings.Cut(string(record), " ")
	s.numbers[id], s.entries = s.next, append(s.entries, entry{id, s.next, at})
	for s.next++; at.Sub(s.entries[0].time) > window; s.entries = s.entries[1:] {
		if old := s.entries[0]; s.numbers[old.id] == old.number { // Else the id was used again.
			delete(s.numbers, old.id)
		}
	}
}

// catchUp applies the log up to its end. It skips records that are older than the window.
func (s *sequencer) catchUp(ctx context.Context) error {
	reader := s.client.Read(thole.Range{From: s.next, Since: time.Now().Add(-window)})
	defer reader.Close()
	record, err := reader.Next(ctx)
	for ; err == nil; record, err = reader.Next(ctx) {
		s.next = record.Offset
		s.apply(record.Data, record.Time)
	}
	if err != io.EOF {
		return err
	}
	bounds, err := reader.Bounds(ctx)
	if bounds.End > s.next {
		s.next = bounds.End
	}
	return err
}

// run catches up before it contends, because a holder that still reads would block all orders.
func (s *sequencer) run(ctx context.Context) error {
	for {
		if err := s.catchUp(ctx); err != nil {
			return err
		}
		attempt, cancel := context.WithTimeout(ctx, time.Second) // The next one continues the wait.
		lock, err := s.client.Lock(attempt, "sequencer", lease)
		cancel()
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, thole.ErrUnavailable) {
			continue
		} else if err != nil {
			return err
		}
		// Whatever ends the tenure, the next holder learns from the log what has committed.
		log.Printf("tenure %d has ended: %v", lock.Token(), s.hold(ctx, lock))
		if err := lock.Unlock(ctx); err != nil && !errors.Is(err, thole.ErrNoLock) {
			log.Print(err) // The lease expires instead.
		}
	}
}

// hold numbers orders until the tenure ends or an append fails.
func (s *sequencer) hold(ctx context.Context, lock *thole.Lock) error {
	// The lock has fenced all earlier holders, so this read decides their unknown outcomes.
	err := s.catchUp(ctx)
	for len(s.orders) > 0 {
		<-s.orders // An earlier tenure has left it, and its id may have left the window since.
	}
	s.isHolder.Store(err == nil)
	defer s.isHolder.Store(false)
	for err == nil {
		select {
		case first := <-s.orders:
			batch := []order{first}
			for len(s.orders) > 0 && len(batch) < batchMax {
				batch = append(batch, <-s.orders)
			}
			err = s.commit(ctx, lock, batch)
		case <-lock.Done():
			err = lock.Err()
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	return err
}

// commit appends the new orders in one commit. Its condition proves that the state is complete.
func (s *sequencer) commit(ctx context.Context, lock *thole.Lock, batch []order) error {
	var records [][]byte
	isAdded := map[string]bool{}
	for _, o := range batch {
		if _, isKnown := s.numbers[o.id]; !isKnown && !isAdded[o.id] {
			isAdded[o.id], records = true, append(records, []byte(o.record))
		}
	}
	if len(records) > 0 {
		soon, cancel := context.WithTimeout(ctx, lease)
		defer cancel()
		if _, err := lock.AppendBatchAt(soon, records, s.next); err != nil {
			return err
		}
	}
	for _, record := range records {
		s.apply(record, time.Now())
	}
	for _, o := range batch {
		if number, isKnown := s.numbers[o.id]; isKnown { // Else it has just left the window.
			o.number <- number
		}
	}
	return nil
}

func (s *sequencer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	id := strings.TrimPrefix(r.URL.Path, "/")
	text, err := io.ReadAll(io.LimitReader(r.Body, orderBytesMax))
	o := order{id, id + " " + string(text), make(chan uint64, 1)}
	if err != nil || r.Method != http.MethodPost || id == "" || strings.Contains(id, " ") ||
		len(o.record) > orderBytesMax {
		http.Error(w, "POST a short order to /ID", http.StatusBadRequest)
		return
	}
	if !s.isHolder.Load() {
		http.Error(w, "standby: ask another copy", http.StatusServiceUnavailable)
		return
	}
	limit := time.After(lease)
	for orders := s.orders; ; orders = nil {
		select {
		case orders <- o:
		case number := <-o.number:
			fmt.Fprintln(w, number)
			return
		case <-limit:
			http.Error(w, "unknown: repeat it with the same id", http.StatusServiceUnavailable)
			return
		}
	}
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: sequencer CONFIG ADDRESS")
	}
	client, err := thole.Open(thole.Settings{Config: os.Args[1]})
	if err != nil {
		log.Fatal(err)
	}
	listener, err := net.Listen("tcp", os.Args[2])
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	fmt.Println(listener.Addr())
	s := &sequencer{client: client, orders: make(chan order, batchMax)}
	s.numbers = map[string]uint64{}
	go func() { log.Fatal(http.Serve(listener, s)) }()
	if err := s.run(ctx); ctx.Err() == nil {
		log.Fatal(err)
	}
	closing, cancel := context.WithTimeout(context.Background(), lease) // ctx has ended.
	defer cancel()
	if err := client.Close(closing); err != nil {
		log.Fatal(err)
	}
}
