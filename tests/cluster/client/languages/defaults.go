// The program of test_language_defaults.py for Go.
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"strconv"
	"time"

	"thole.example/thole"
)

const patience = time.Second

func read(config string, words []string) error {
	has := map[string]bool{}
	for _, word := range words {
		has[word] = true
	}
	node, _ := strconv.Atoi(words[0])
	span := thole.Range{From: thole.Start, Node: uint32(node), Follow: has["follow"],
		Stale: has["stale"], AcceptTrimmed: has["accept_trimmed"], Linearizable: has["linearizable"]}
	if has["since"] {
		span.Since = time.Now().Add(-time.Hour)
	}
	client, err := thole.Open(thole.Settings{Config: config})
	if err != nil {
		return err
	}
	ctx := context.Background()
	if has["hasty"] {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, patience)
		defer cancel()
	}
	for reader := client.Read(span); ; {
		record, err := reader.Next(ctx)
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		fmt.Println(record.Offset)
	}
}

func write(config string, words []string) error {
	first, _ := strconv.ParseUint(words[3], 10, 64)
	repeats := map[string]thole.Repeats{"check": thole.RepeatsCheck,
		"check_recovered": thole.RepeatsCheckRecovered, "accept": thole.RepeatsAccept}
	client, err := thole.Open(
		thole.Settings{Config: config, Session: words[0], First: first, Repeats: repeats[words[2]]})
	if err != nil {
		return err
	}
	ctx := context.Background()
	for _, word := range words[4:] {
		if words[1] != "single" {
			client.Send(ctx, []byte(word))
		} else if _, err := client.Append(ctx, []byte(word)); err != nil {
			return err
		}
	}
	if words[1] != "single" {
		return client.Flush(ctx)
	}
	return client.Close(ctx)
}

func main() {
	run := map[string]func(string, []string) error{"read": read, "write": write}[os.Args[1]]
	if err := run(os.Args[2], os.Args[3:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
