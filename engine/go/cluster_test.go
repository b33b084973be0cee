package thole_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strconv"
	"testing"
	"time"

	"thole.example/thole"
)

const patience = 2 * time.Minute

// cluster has real nodes, which tests/harness/remote_cluster.py runs. THOLE names their program.
type cluster struct {
	*testing.T
	ctx     context.Context
	config  string
	input   io.Writer
	replies *bufio.Scanner
}

func start(t *testing.T, options ...string) *cluster {
	c := &cluster{T: t}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	t.Cleanup(cancel)
	process := exec.Command("python3", "-m", "harness.remote_cluster")
	process.Args = append(process.Args, options...)
	process.Dir, process.Stderr = t.TempDir(), os.Stderr
	process.Env = append(os.Environ(), "PYTHONPATH="+must(filepath.Abs("../../tests")))
	input, output := must(process.StdinPipe()), must(process.StdoutPipe())
	c.ok(process.Start())
	t.Cleanup(func() {
		input.Close()
		c.ok(process.Wait())
	})
	c.ctx, c.input, c.replies = ctx, input, bufio.NewScanner(output)
	c.config = c.reply()
	return c
}

func (c *cluster) reply() string {
	if !c.replies.Scan() {
		c.Fatal("the cluster has ended")
	}
	return c.replies.Text()
}

func (c *cluster) do(command string) string {
	fmt.Fprintln(c.input, command)
	return c.reply()
}

// open returns a client that is closed after the test.
func (c *cluster) open(settings thole.Settings) *thole.Client {
	if settings.Config == "" && settings.Addresses == nil {
		settings.Config = c.config
	}
	log := must(thole.Open(settings))
	c.Cleanup(func() { log.Close(c.within(0)) })
	return log
}

func (c *cluster) byAddress(address string) thole.Settings {
	id := must(strconv.ParseUint(c.do("id"), 16, 64))
	return thole.Settings{Cluster: id, Addresses: []string{address}, Key: c.do("key writer")}
}

// connected returns a client that has appended the record "first".
func (c *cluster) connected(settings thole.Settings) *thole.Client {
	log := c.open(settings)
	must(log.Append(c.ctx, []byte("first")))
	c.ok(log.Flush(c.ctx))
	return log
}

func (c *cluster) within(limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(c.ctx, limit)
	c.Cleanup(cancel)
	return ctx
}

// soon is for a call that cannot succeed.
func (c *cluster) soon() context.Context { return c.within(200 * time.Millisecond) }

func (c *cluster) readAll(log *thole.Client, span thole.Range) (records []thole.Record) {
	reader := log.Read(span)
	for {
		record, err := reader.Next(c.ctx)
		if err == io.EOF {
			return records
		}
		c.ok(err)
		records = append(records, record)
	}
}

func textsOf(records []thole.Record) []string {
	texts := []string{}
	for _, record := range records {
		texts = append(texts, string(record.Data))
	}
	return texts
}

func (c *cluster) stored() []string {
	return textsOf(c.readAll(c.open(thole.Settings{}), thole.Range{}))
}

// sendOut returns when the client has polled with the record, and so has sent it if it can.
func (c *cluster) sendOut(ctx context.Context, log *thole.Client, text string) *thole.Pending {
	pending := must(log.Send(ctx, []byte(text)))
	c.is(log.Flush(c.soon()), context.DeadlineExceeded, thole.ErrUnknown)
	return pending
}

func (c *cluster) eventually(what string, holds func() bool) {
	c.Helper()
	for !holds() {
		if c.ctx.Err() != nil {
			c.Fatal("never true:", what)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func (c *cluster) ok(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

// is also checks that the error has no outcome besides the named ones.
func (c *cluster) is(err error, targets ...error) *thole.Error {
	c.Helper()
	wanted := map[error]bool{thole.ErrRefused: false, thole.ErrUnknown: false}
	for _, target := range targets {
		wanted[target] = true
	}
	for target, isWanted := range wanted {
		if errors.Is(err, target) != isWanted {
			c.Fatalf("errors.Is(%v, %v) is not %v", err, target, isWanted)
		}
	}
	var failure *thole.Error
	if !errors.As(err, &failure) {
		c.Fatalf("%v is no *thole.Error", err)
	}
	return failure
}

func (c *cluster) equal(got, want any) {
	c.Helper()
	if !reflect.DeepEqual(got, want) && fmt.Sprint(got) != fmt.Sprint(want) {
		c.Fatalf("got %.500s, want %.500s", fmt.Sprint(got), fmt.Sprint(want))
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func errorOf[T any](_ T, err error) error { return err }

func batch(texts ...string) (records [][]byte) {
	for _, text := range texts {
		records = append(records, []byte(text))
	}
	return records
}
