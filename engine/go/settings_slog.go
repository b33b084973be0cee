//go:build go1.21

package thole

import "log/slog"

// LogValue hides the key from log/slog, whose handler for JSON does not call Format.
func (s Settings) LogValue() slog.Value { return slog.AnyValue(s.withoutKey()) }
