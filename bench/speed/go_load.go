// go_load.go: the loads of `bench/figures` on the Go package.
//
//	go_load CLUSTER.INI MILLISECONDS BYTES pipeline|callers|read|tail COUNT
//
// COUNT records are in flight: from one goroutine, or from one goroutine each. `read` reads the
// last COUNT records, and `tail` appends each record when its tail has the last one. The same load
// runs once before as a warm-up. It prints one JSON object.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"syscall"
	"time"

	"thole.example/thole"
)

type load func(client *thole.Client, record []byte, count int, end time.Time) int

func pipeline(client *thole.Client, record []byte, count int, end time.Time) (records int) {
	window := make([]*thole.Pending, count)
	for isOver := false; !isOver; {
		isOver = time.Now().After(end)
		for i, oldest := range window {
			if oldest != nil {
				must(oldest.Wait())
				records++
			}
			if !isOver {
				window[i] = must(client.Send(context.Background(), record))
			}
		}
	}
	return records
}

func callers(client *thole.Client, record []byte, count int, end time.Time) (records int) {
	counts := make(chan int)
	for i := 0; i < count; i++ {
		go func() {
			own := 0
			for ; time.Now().Before(end); own++ {
				must(client.Append(context.Background(), record))
			}
			counts <- own
		}()
	}
	for i := 0; i < count; i++ {
		records += <-counts
	}
	return records
}

func read(client *thole.Client, _ []byte, count int, end time.Time) (records int) {
	for ; time.Now().Before(end); records += count {
		reader := client.Read(thole.Range{Last: uint64(count)})
		for i := 0; i < count; i++ {
			must(reader.Next(context.Background()))
		}
		must(0, reader.Close())
	}
	return records
}

func tail(client *thole.Client, record []byte, _ int, end time.Time) (records int) {
	reader := client.Read(thole.Range{From: thole.End, Follow: true})
	must(reader.Bounds(context.Background()))
	for ; time.Now().Before(end); records++ {
		must(client.Append(context.Background(), record))
		must(reader.Next(context.Background()))
	}
	must(0, reader.Close())
	return records
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func cpuNs() int64 {
	var usage syscall.Rusage
	must(0, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return usage.Utime.Nano() + usage.Stime.Nano()
}

func main() {
	loads := map[string]load{"pipeline": pipeline, "callers": callers, "read": read, "tail": tail}
	if len(os.Args) != 6 || loads[os.Args[4]] == nil {
		log.Fatal("usage: go_load CLUSTER.INI MILLISECONDS BYTES pipeline|callers|read|tail COUNT")
	}
	length := time.Duration(must(strconv.Atoi(os.Args[2]))) * time.Millisecond
	record := make([]byte, must(strconv.Atoi(os.Args[3])))
	run, count := loads[os.Args[4]], must(strconv.Atoi(os.Args[5]))
	client := must(thole.Open(thole.Settings{Config: os.Args[1]}))
	run(client, record, count, time.Now().Add(length))
	begin, beginCPU := time.Now(), cpuNs()
	records := run(client, record, count, begin.Add(length))
	fmt.Printf("{\"records\": %d, \"ns\": %d, \"client_cpu_ns\": %d}\n",
		records, time.Since(begin), cpuNs()-beginCPU)
	must(0, client.Close(context.Background()))
}
