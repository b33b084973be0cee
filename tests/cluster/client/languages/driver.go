// The driver of test_language_table.py for Go.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"thole.example/thole"
)

// caller is the state of one goroutine.
type caller struct {
	client  *thole.Client
	pending []*thole.Pending
	lock    *thole.Lock
	tail    *thole.Reader
}

func (c *caller) call(ctx context.Context, verb, word string) (value string, err error) {
	switch verb {
	case "send":
		var pending *thole.Pending
		if pending, err = c.client.Send(ctx, []byte(word)); err == nil {
			c.pending = append(c.pending, pending)
		}
	case "wait":
		for _, pending := range c.pending {
			if _, failure := pending.Wait(); err == nil {
				err = failure
			}
		}
		c.pending = nil
	case "append":
		_, err = c.client.Append(ctx, []byte(word))
	case "flush":
		err = c.client.Flush(ctx)
	case "reopen":
		err = c.client.Reopen(ctx)
	case "close":
		err = c.client.Close(ctx)
	case "abort":
		ended, cancel := context.WithCancel(ctx)
		cancel()
		err = c.client.Close(ended)
	case "lock":
		var lock *thole.Lock
		if lock, err = c.client.Lock(ctx, word, time.Minute); err == nil {
			c.lock, value = lock, fmt.Sprint(lock.Token())
		}
	case "unlock":
		err = c.lock.Unlock(ctx)
	case "lock_append":
		_, err = c.lock.Append(ctx, []byte(word))
	case "next":
		if c.tail == nil {
			c.tail = c.client.Read(thole.Range{Follow: true})
		}
		record, err := c.tail.Next(ctx)
		return string(record.Data), err
	case "health":
		health, silentMs := c.client.Health(), int64(-1)
		if health.Silence != thole.Never {
			silentMs = health.Silence.Milliseconds()
		}
		value = fmt.Sprint(health.Leader, silentMs, health.QueuedBytes, health.Retransmissions,
			int64(health.LogEnd))
	default:
		log.Fatal("unknown verb ", verb)
	}
	return value, err
}

func (c *caller) run(lines <-chan []string) {
	for words := range lines {
		ctx := context.Background()
		if ms, _ := strconv.Atoi(words[1]); ms > 0 {
			var cancel func()
			ctx, cancel = context.WithTimeout(ctx, time.Duration(ms)*time.Millisecond)
			defer cancel() // The context of a Send outlasts the call.
		}
		value, err := c.call(ctx, words[2], strings.Join(words[3:], " "))
		switch isLate := errors.Is(err, context.DeadlineExceeded); {
		case err == nil:
			fmt.Println(words[0], strings.TrimSpace("ok "+value))
		case isLate && errors.Is(err, thole.ErrUnavailable):
			fmt.Println(words[0], "cut_off", err)
		case isLate:
			fmt.Println(words[0], "timeout", err)
		default:
			fmt.Println(words[0], "failed", err)
		}
	}
}

func main() {
	client, err := thole.Open(thole.Settings{Config: os.Args[2]})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("ready")
	callers := map[string]chan []string{}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		words := strings.Fields(input.Text())
		if callers[words[0]] == nil {
			callers[words[0]] = make(chan []string, 1<<16)
			go (&caller{client: client}).run(callers[words[0]])
		}
		callers[words[0]] <- words
	}
}
