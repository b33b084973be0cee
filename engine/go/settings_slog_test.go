//go:build go1.21

package thole_test

import (
	"log/slog"
	"strings"
	"testing"

	"thole.example/thole"
)

func TestNoKeyAppearsInAStructuredLog(t *testing.T) {
	var text strings.Builder
	settings := thole.Settings{Session: "orders", Key: "secret"}
	slog.New(slog.NewJSONHandler(&text, nil)).Info("open", "value", settings, "pointer", &settings)
	if strings.Contains(text.String(), "secret") || strings.Count(text.String(), "orders") != 2 {
		t.Fatal(text.String())
	}
}
