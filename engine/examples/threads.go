// threads.go: many goroutines append through one client, so that their records share commits.
// SOURCE is a clone of thole's repository.
//
//	go mod init threads && go mod edit -replace thole.example/thole="$SOURCE/engine/go" && go mod tidy && go build threads.go
//	./threads CONFIG THREADS COUNT
//
// It prints OFFSET RECORD for each acknowledged record, and waits through any outage. A goroutine
// ends at a record that is refused or unknown, and names it on stderr. The exit code is then 1.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"

	"thole.example/thole"
)

func writeRecords(ctx context.Context, log *thole.Client, thread, count int) error {
	for i := 0; i < count; i++ {
		record := fmt.Sprintf("%d-%d", thread, i)
		offset, err := log.Append(ctx, []byte(record))
		if errors.Is(err, thole.ErrUnknown) { // Another attempt could duplicate it.
			return fmt.Errorf("record %s is unknown: %w", record, err)
		}
		if err != nil {
			return fmt.Errorf("record %s is refused: %w", record, err)
		}
		fmt.Println(offset, record)
	}
	return nil
}

func run(ctx context.Context, config string, threads, count int) error {
	log, err := thole.Open(thole.Settings{Config: config})
	if err != nil {
		return err
	}
	results := make(chan error)
	for thread := 0; thread < threads; thread++ {
		go func(thread int) { results <- writeRecords(ctx, log, thread, count) }(thread)
	}
	for thread := 0; thread < threads; thread++ {
		if result := <-results; result != nil {
			fmt.Fprintln(os.Stderr, "threads:", result)
			err = errors.New("some records are refused or unknown")
		}
	}
	if lost := log.Close(ctx); lost != nil {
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
	if err := run(context.Background(), os.Args[1], threads, count); err != nil {
		fmt.Fprintln(os.Stderr, "threads:", err)
		os.Exit(1)
	}
}
