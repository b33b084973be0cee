// threads.go: many goroutines append through one client, so that their records share commits.
//
//	go build -o threads threads.go
//	./threads CONFIG THREADS COUNT
//
// It prints OFFSET RECORD for each acknowledged record. A thread ends at a record that is refused
// or unknown, and names it on stderr. The program then exits with 1.
package main

// #cgo pkg-config: libthole
// #include <errno.h>
// #include <stdlib.h>
// #include <thole.h>
import "C"

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"
	"unsafe"
)

// ErrUnknown says that the record is in the log once or not at all, so appending it again may
// duplicate it. After any other error it is not in the log.
var ErrUnknown = errors.New("unknown")

type job struct {
	data   []byte
	offset uint64
	done   chan error
}

// SharedLog has a goroutine that owns the client. Others reach it through a queue and thole_wake().
type SharedLog struct {
	client    *C.struct_thole
	mutex     sync.Mutex // For queue and isClosing.
	queue     []*job
	isClosing bool
	sent      []*job // Outcomes come in this order.
	ended     chan error
}

// Open opens a client of the cluster in a configuration file.
func Open(config string) (*SharedLog, error) {
	path := C.CString(config)
	defer C.free(unsafe.Pointer(path))
	settings := C.struct_thole_settings{size: C.sizeof_struct_thole_settings, config_path: path}
	var failure C.struct_thole_error
	client := C.thole_client_open(&settings, &failure)
	if client == nil {
		return nil, errors.New(C.GoString(&failure.text[0]))
	}
	log := &SharedLog{client: client, ended: make(chan error)}
	go log.serve()
	return log, nil
}

// Append returns the offset of the record when it is acknowledged.
func (log *SharedLog) Append(data []byte) (uint64, error) {
	job := &job{data: data, done: make(chan error, 1)}
	log.mutex.Lock()
	log.queue = append(log.queue, job)
	log.mutex.Unlock()
	C.thole_wake(log.client)
	err := <-job.done
	return job.offset, err
}

// Close must follow the return of every Append, because no wake may meet a closed client. It fails
// if an acknowledged record may be lost.
func (log *SharedLog) Close() error {
	log.mutex.Lock()
	log.isClosing = true
	log.mutex.Unlock()
	C.thole_wake(log.client)
	err := <-log.ended
	C.thole_close(log.client)
	return err
}

func (log *SharedLog) serve() {
	for log.submitQueue() {
		C.thole_serve(log.client, -1) // -EINTR only means a wake, or a signal of the runtime.
		log.handOut()
	}
	log.ended <- log.flush()
}

// With THOLE_ACK_EARLY an acknowledged record can be lost until a flush has succeeded.
func (log *SharedLog) flush() error {
	for {
		switch C.thole_flush(log.client) {
		case 0:
			return nil
		case -C.EINTR:
		default:
			return log.failure(C.THOLE_UNKNOWN)
		}
	}
}

// submitQueue returns false when the owner may end.
//
// After a timeout the session stops, and all further appends fail with -ESHUTDOWN. This program
// gives up then, because after thole_reopen() a record could overtake an unknown one.
func (log *SharedLog) submitQueue() bool {
	log.mutex.Lock()
	defer log.mutex.Unlock()
	for ; len(log.queue) > 0; log.queue = log.queue[1:] {
		job := log.queue[0]
		switch log.submit(job.data) {
		case 0:
			log.sent = append(log.sent, job)
		case -C.EAGAIN:
			return true // The next outcome makes room.
		default:
			job.done <- log.failure(C.THOLE_REFUSED)
		}
	}
	return !log.isClosing
}

func (log *SharedLog) submit(data []byte) C.int {
	if len(data) == 0 {
		return C.thole_append(log.client, nil, 0, 0)
	}
	return C.thole_append(log.client, unsafe.Pointer(&data[0]), C.size_t(len(data)), 0)
}

func (log *SharedLog) handOut() {
	var done C.struct_thole_completion
	for ; C.thole_next(log.client, &done, 1) == 1; log.sent = log.sent[1:] {
		if job := log.sent[0]; done.reason == C.THOLE_NONE {
			job.offset = uint64(done.offset)
			job.done <- nil
		} else {
			job.done <- log.failure(done.outcome)
		}
	}
}

func (log *SharedLog) failure(outcome uint32) error {
	cause := C.GoString(C.thole_error_text(log.client))
	if outcome == C.THOLE_UNKNOWN {
		return fmt.Errorf("%w: %s", ErrUnknown, cause)
	}
	return fmt.Errorf("refused: %s", cause)
}

func writeRecords(log *SharedLog, thread, count int) error {
	for i := 0; i < count; i++ {
		record := fmt.Sprintf("%d-%d", thread, i)
		offset, err := log.Append([]byte(record))
		if err != nil {
			return fmt.Errorf("record %s is %w", record, err)
		}
		fmt.Println(offset, record)
	}
	return nil
}

func run(config string, threads, count int) error {
	log, err := Open(config)
	if err != nil {
		return err
	}
	results := make(chan error)
	for thread := 0; thread < threads; thread++ {
		go func(thread int) { results <- writeRecords(log, thread, count) }(thread)
	}
	for thread := 0; thread < threads; thread++ {
		if result := <-results; result != nil {
			fmt.Fprintln(os.Stderr, "threads:", result)
			err = errors.New("some records are refused or unknown")
		}
	}
	if lost := log.Close(); lost != nil {
		return lost
	}
	return err
}

func numberArgument(index int) int {
	if len(os.Args) == 4 {
		if number, err := strconv.Atoi(os.Args[index]); err == nil && number >= 0 {
			return number
		}
	}
	fmt.Fprintln(os.Stderr, "usage: threads CONFIG THREADS COUNT")
	os.Exit(2)
	return 0
}

func main() {
	threads, count := numberArgument(2), numberArgument(3)
	if err := run(os.Args[1], threads, count); err != nil {
		fmt.Fprintln(os.Stderr, "threads:", err)
		os.Exit(1)
	}
}
