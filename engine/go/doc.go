// Package thole appends records to a replicated log, and reads them. It wraps the C library
// libthole, which it finds through pkg-config.
//
// Let all goroutines share one [Client], so that their records share commits. Records enter the log
// in the order in which the client accepts them. [Client.Append] waits for the offset of a record,
// and [Client.Send] keeps many records in flight.
//
//	client, err := thole.Open(thole.Settings{Config: "cluster.ini"})
//	if err != nil {
//		return err
//	}
//	offset, err := client.Append(ctx, []byte("paid"))
//	...
//	closing, cancel := context.WithTimeout(context.Background(), 30*time.Second)
//	defer cancel()
//	return client.Close(closing) // It fails unless the records are stored.
//
// A [Reader] returns the records of a [Range]:
//
//	tail := client.Read(thole.Range{From: offset, Follow: true})
//	defer tail.Close()
//	for {
//		record, err := tail.Next(ctx)
//		if err != nil {
//			return err
//		}
//		fmt.Printf("%d %s\n", record.Offset, record.Data)
//	}
//
// # Deadlines
//
// The client has no time limit of its own. It waits through an outage of any length, and only the
// context of a call ends that call earlier. If the context of an append ends, the client withdraws
// the record unless it has sent it. Later records go on.
//
// # Failed appends
//
// The error of an append matches exactly one of these two with [errors.Is]:
//
//   - [ErrRefused]: the record is not in the log, and never will be.
//   - [ErrUnknown]: the record is in the log once or not at all, so another attempt may duplicate
//     it. [Resolve] waits for its final outcome.
//
// The error also matches its cause, such as [context.DeadlineExceeded] or [ErrFull]. A cause alone
// never shows that the log lacks the record.
//
//	offset, err := client.Append(soon, data)
//	if errors.Is(err, thole.ErrUnknown) {
//		offset, err = thole.Resolve(later, err)
//	}
package thole
