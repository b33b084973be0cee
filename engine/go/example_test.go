package thole_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"time"

	"thole.example/thole"
)

var (
	client *thole.Client
	ctx    = context.Background()
)

func Example() {
	client, err := thole.Open(thole.Settings{Config: "cluster.ini"})
	if err != nil {
		log.Fatal(err)
	}
	offset, err := client.Append(ctx, []byte("paid"))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("durable at", offset)
	closing, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	if err := client.Close(closing); err != nil {
		log.Fatal(err)
	}
}

func ExampleClient_Append() {
	soon, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	offset, err := client.Append(soon, []byte("paid"))
	if errors.Is(err, thole.ErrUnknown) {
		offset, err = thole.Resolve(ctx, err) // Another Append could duplicate the record.
	}
	switch {
	case err == nil:
		fmt.Println("durable at", offset)
	case errors.Is(err, thole.ErrRefused):
		fmt.Println("not in the log:", err)
	default:
		fmt.Println("only a read can tell:", err)
	}
}

func ExampleClient_Send() {
	for i := 0; i < 100000; i++ {
		if _, err := client.Send(ctx, []byte(fmt.Sprint("tick ", i))); err != nil {
			log.Fatal(err)
		}
	}
	if err := client.Flush(ctx); err != nil { // It fails if one of them has failed.
		log.Fatal(err)
	}
}

func ExampleClient_Read() {
	reader := client.Read(thole.Range{Since: time.Now().Add(-time.Hour)})
	defer reader.Close()
	for {
		record, err := reader.Next(ctx)
		if err == io.EOF {
			return
		}
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%d %s\n", record.Offset, record.Data)
	}
}

func ExampleClient_Lock() {
	lock, err := client.Lock(ctx, "billing", 10*time.Second)
	if err != nil {
		log.Fatal(err)
	}
	defer lock.Unlock(ctx)
	for {
		select {
		case <-lock.Done():
			log.Print(lock.Err())
			return
		case <-time.After(time.Second):
			if _, err := lock.Append(ctx, []byte("invoice")); err != nil {
				log.Print(err)
				return
			}
		}
	}
}

// However often this program is killed and restarted, the log has each order once.
func ExampleSettings_repeat() {
	client, err := thole.Open(thole.Settings{Config: "cluster.ini", Session: "import", First: 1})
	if err != nil {
		log.Fatal(err)
	}
	for _, order := range []string{"oars", "rope", "sail"} {
		if _, err := client.Send(ctx, []byte(order)); err != nil {
			log.Fatal(err)
		}
	}
	if err := client.Close(context.Background()); err != nil {
		log.Fatal(err)
	}
}
