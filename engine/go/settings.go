package thole

// #include <errno.h>
// #include <stdlib.h>
// #include <string.h>
// #include <thole.h>
import "C"

import (
	"fmt"
	"strings"
	"syscall"
	"unsafe"
)

// Ack says when an append returns its offset.
type Ack int

const (
	// AckDurable waits until a majority of the voters have the record on disk.
	AckDurable Ack = iota

	// AckEarly also returns when every voter has the record in memory. The record is lost if a
	// majority of them fail before their writes end. Flush and Close wait until it is durable.
	AckEarly
)

// Repeats says whether the client compares repeated records with the log. See Settings.First.
type Repeats int

const (
	// RepeatsCheck compares them. A difference stops the session with ErrDiffers.
	RepeatsCheck Repeats = iota

	// RepeatsCheckRecovered is another name of RepeatsCheck.
	RepeatsCheckRecovered

	// RepeatsAccept compares nothing, and the log keeps the stored record.
	RepeatsAccept
)

// Settings describe a client. Set either Config, or Cluster and Addresses. The rest is optional.
type Settings struct {
	// Config is the path of the cluster's configuration file.
	Config string

	// Cluster is the id of the cluster.
	Cluster uint64

	// Addresses are those of the nodes 1, 2 and so on, as HOST:PORT, or else as NODE=HOST:PORT.
	Addresses []string

	// Session names the session. A later client with this name continues its sequence numbers, and
	// fences this client.
	Session string

	// First is the sequence number of the first append. With it a restarted program repeats its
	// records: those that the log has get their old offsets, and the others are appended. Until
	// Reopen the client withdraws no record, because the next one would take its number.
	//
	// A trimmed repeat succeeds if the log still has a later record of the session. Unless the
	// repeat of such a record matches, a later append, Flush or Close fails. So check that error.
	First uint64

	// Repeats says how the client checks the repeated records.
	Repeats Repeats

	// Ack says when an append returns.
	Ack Ack

	// Key is the text of a key file. Without it the client reads the file that the variable
	// THOLE_KEYS or the configuration names, or else cluster.keys beside the configuration.
	Key string

	// Group is the Raft group, in a cluster with several.
	Group uint32

	// GroupCount is the number that the program has passed to GroupOfKey. If the cluster has
	// another number of groups, now or later, calls fail with ErrDenied.
	GroupCount uint32

	// Net is the network port, as in thole.h. The default is the variable THOLE_NET, else "udp".
	Net string

	// QueueBytes limits the appends without an outcome. Each record counts with 256 bytes more than
	// its length. Further appends wait for room. The default is 32 MiB.
	QueueBytes uint64

	// MemoryBytes limits the memory of libthole, which the queue feeds. The default is 16 MiB.
	MemoryBytes uint64

	_ struct{} // Later versions add fields, so literals must name theirs.
}

// printedSettings has no methods, so it prints as a plain struct.
type printedSettings Settings

func (s Settings) withoutKey() printedSettings {
	if s.Key != "" {
		s.Key = "(hidden)"
	}
	return printedSettings(s)
}

// Format hides the key from the packages fmt and log. They call no method of an unexported field,
// so do not print a struct that keeps its Settings in one. Encoders, as for JSON, store the key.
func (s Settings) Format(state fmt.State, _ rune) {
	format := "%v"
	if state.Flag('#') {
		format = "%#v"
	} else if state.Flag('+') {
		format = "%+v"
	}
	fmt.Fprintf(state, format, s.withoutKey())
}

// GroupOfKey returns the group of a record's key among groupCount groups. Every language and the
// command `thole append --group-by` get the same result.
func GroupOfKey(key []byte, groupCount uint32) uint32 {
	return uint32(C.thole_group_of_key(pointerTo(key), C.size_t(len(key)), C.uint32_t(groupCount)))
}

// Version returns the version of the libthole with which the program runs.
func Version() string { return C.GoString(C.thole_version()) }

// endlessNs is 36 years. With a shorter time limit an outage would stop the session.
const endlessNs = 1 << 60

var nativeRepeats = map[Repeats]C.uint64_t{
	RepeatsCheck:          C.THOLE_REPEATS_CHECK,
	RepeatsCheckRecovered: C.THOLE_REPEATS_CHECK_RECOVERED,
	RepeatsAccept:         C.THOLE_REPEATS_ACCEPT,
}

func (s *Settings) open() (*C.struct_thole, *Error) {
	addresses := strings.Join(s.Addresses, ",")
	if err := checkTexts(s.Config, addresses, s.Session, s.Key, s.Net); err != nil {
		return nil, err
	}
	repeats, isKnown := nativeRepeats[s.Repeats]
	if !isKnown {
		return nil, newError(ErrInvalid, "Settings.Repeats is none of its constants")
	}
	native := C.struct_thole_settings{
		size:         C.sizeof_struct_thole_settings,
		config_path:  newText(s.Config),
		addresses:    newText(addresses),
		cluster:      C.uint64_t(s.Cluster),
		session:      newText(s.Session),
		memory_bytes: C.uint64_t(s.MemoryBytes),
		timeout_ns:   endlessNs,
		group:        C.uint32_t(s.Group),
		key:          newText(s.Key),
		net:          newText(s.Net),
		group_count:  C.uint64_t(s.GroupCount),
		ack:          C.uint64_t(s.Ack),
		repeats:      repeats,
	}
	defer freeTexts(native.config_path, native.addresses, native.session, native.key, native.net)
	var failure C.struct_thole_error
	raw := C.thole_client_open(&native, &failure)
	if raw != nil {
		return raw, nil
	}
	var cause error = syscall.Errno(failure.code)
	if failure.code == C.EINVAL || failure.code == C.ENOTSUP {
		cause = causeOfCode(failure.code)
	}
	return nil, newError(cause, goText(&failure.text[0]))
}

// newText returns nil for an empty text.
func newText(text string) *C.char {
	if text == "" {
		return nil
	}
	return C.CString(text)
}

// freeTexts wipes the texts first, because one may be a key.
func freeTexts(texts ...*C.char) {
	for _, text := range texts {
		if text != nil {
			C.explicit_bzero(unsafe.Pointer(text), C.strlen(text))
			C.free(unsafe.Pointer(text))
		}
	}
}

func pointerTo(data []byte) unsafe.Pointer {
	if len(data) == 0 {
		return nil
	}
	return unsafe.Pointer(&data[0])
}
