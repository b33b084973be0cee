"""The layer against dissononce, an independent implementation of Noise, and against the dissector.

    noise_peer.py SEAL_PIPE [CLASS]

This program plays the other side by docs/reference/wire.md alone. It needs Debian's Python.
"""
import hmac
import itertools
import os
import shutil
import struct
import subprocess
import sys
import tempfile
import unittest

from dissononce.extras.meta.protocol.factory import NoiseProtocolFactory

PIPE = sys.argv.pop(1)
DISSECTOR = os.path.join(os.path.dirname(__file__), "..", "..", "..", "net", "thole.lua")
CLUSTER = 0x9f3c0a4e5b6d7788
WRITER = 2
SECRET = bytes(range(32 * WRITER, 32 * WRITER + 32))  # seal_world_key()
KEY_ID = hmac.digest(SECRET, b"thole key id", "sha256")[:16]
HELLO, WELCOME, STATUS, STATUS_REPLY = 16, 17, 36, 37
SUITES = {"aes": (1, "AESGCM"), "chacha": (2, "ChaChaPoly")}
FORMS = {"authenticated": 1, "encrypted": 2}
OWN_CHANNEL = 0x12345678
FRAMES = 300  # The nonce needs a second byte, whose place differs between the suites.


def prefix(kind, length, form=0, channel=0, counter=0):
    return struct.pack("<4sHBBBBHIIIQ", b"THOF", 1, kind, form, 0, 0, 0, length, channel, counter,
                       CLUSTER)


def plain(kind, number):
    length = 96 + 8 * (number % 40)
    return prefix(kind, length) + bytes([number % 251]) * 40 + bytes(16) + bytes(length - 88)


def seal(cipher, frame, form, channel, counter):
    frame = prefix(frame[6], len(frame), form, channel, counter) + frame[32:]
    readable = 88 if form == FORMS["encrypted"] else len(frame)
    sealed = cipher.encrypt_with_ad(frame[:readable], frame[readable:])
    return frame[:72] + sealed[-16:] + frame[88:readable] + sealed[:-16]


def handshake(suite, is_initiator, prologue):
    protocol = NoiseProtocolFactory().get_noise_protocol(
        f"Noise_NNpsk0_25519_{SUITES[suite][1]}_SHA256")
    state = protocol.create_handshakestate()
    state.initialize(protocol.pattern, is_initiator, prologue, psks=(SECRET,))
    return state


class Case(unittest.TestCase):
    def start(self, *arguments):
        if subprocess.run([PIPE, *arguments], input="", check=False).returncode == 77:
            self.skipTest("libsodium has no AES on this CPU")
        self.layer = self.enterContext(subprocess.Popen(
            [PIPE, *arguments], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))

    def ask(self, verb, frame):
        """Returns the frames that the layer accepts, and those that it sends."""
        print(verb, frame.hex(), file=self.layer.stdin, flush=True)
        words = self.layer.stdout.readline().split()
        return [[bytes.fromhex(word[1:]) for word in words if word[0] == mark] for mark in "at"]

    def greet(self, suite, form):
        """Returns HELLO, WELCOME, the node's number of the channel, and both ciphers."""
        prologue = prefix(HELLO, 104, channel=OWN_CHANNEL) + KEY_ID + struct.pack(
            "<B7x", SUITES[suite][0])
        state, message, grant = handshake(suite, True, prologue), bytearray(), bytearray()
        state.write_message(b"", message)
        _, (welcome,) = self.ask("r", prologue + message)
        self.assertEqual(welcome[:32], prefix(WELCOME, 96, channel=OWN_CHANNEL))
        ciphers = state.read_message(welcome[32:], grant)
        channel, role, encrypts = struct.unpack("<IBB10x", grant)
        self.assertEqual((role, encrypts), (WRITER, form == "encrypted"))
        return prologue + message, welcome, channel, *ciphers


class Noise(Case):
    def test_a_node_answers_an_independent_client(self):
        for suite, form in itertools.product(SUITES, FORMS):
            with self.subTest(suite=suite, form=form):
                self.start("node", suite, form)
                _, _, channel, ours, theirs = self.greet(suite, form)
                for i in range(FRAMES):
                    request, reply = plain(STATUS, i), plain(STATUS_REPLY, i)
                    self.assertEqual(self.ask("r", seal(ours, request, FORMS[form], channel, i)),
                                     [[request], []])
                    self.assertEqual(self.ask("s", reply),
                                     [[], [seal(theirs, reply, FORMS[form], OWN_CHANNEL, i)]])

    def test_a_client_greets_an_independent_node(self):
        for suite, form in itertools.product(SUITES, FORMS):
            with self.subTest(suite=suite, form=form):
                self.start("client", suite, form)
                request, reply = plain(STATUS, 7), plain(STATUS_REPLY, 9)
                _, (hello,) = self.ask("s", request)
                channel, = struct.unpack_from("<I", hello, 16)
                self.assertEqual(hello[:56], prefix(HELLO, 104, channel=channel) + KEY_ID +
                                 struct.pack("<BB6x", SUITES[suite][0], form == "encrypted"))
                state, message = handshake(suite, False, hello[:56]), bytearray()
                state.read_message(hello[56:], bytearray())
                theirs, ours = state.write_message(struct.pack("<IB11x", OWN_CHANNEL, WRITER),
                                                   message)
                self.assertEqual(self.ask("r", prefix(WELCOME, 96, channel=channel) + message),
                                 [[], [seal(theirs, request, FORMS[form], OWN_CHANNEL, 0)]])
                self.assertEqual(self.ask("r", seal(ours, reply, FORMS[form], channel, 0)),
                                 [[reply], []])


@unittest.skipIf(shutil.which("tshark") is None, "there is no tshark (Debian: apt install tshark)")
class Dissector(Case):
    def shown(self, frames, *fields):
        with tempfile.NamedTemporaryFile(suffix=".pcap") as capture:
            capture.write(struct.pack("<IHHiIII", 0xa1b2c3d4, 2, 4, 0, 0, 65535, 101))  # Raw IP.
            for frame in frames:
                packet = struct.pack(">BxH4xBB2xIIHHH2x", 0x45, 28 + len(frame), 64, 17, 1, 2, 7001,
                                     7002, 8 + len(frame)) + frame
                capture.write(struct.pack("<8xII", len(packet), len(packet)) + packet)
            capture.flush()
            done = subprocess.run(
                ["tshark", "-r", capture.name, "-X", "lua_script:" + DISSECTOR, "-T", "fields",
                 *(f"-e{field}" for field in fields)], text=True, capture_output=True, check=True)
        return [line.split("\t") for line in done.stdout.splitlines()]

    def test_handshakes_refusals_and_both_forms_are_shown_without_errors(self):
        self.start("node", "chacha", "authenticated")
        hello, welcome, channel, ours, _ = self.greet("chacha", "authenticated")
        _, (refused,) = self.ask("r", plain(STATUS, 0))
        sealed = [seal(ours, plain(STATUS, 0), form, channel, form - 1) for form in (1, 2)]
        number, own = f"0x{channel:08x}", f"0x{OWN_CHANNEL:08x}"
        self.assertEqual(
            self.shown([hello, welcome, refused, *sealed], "thole.kind", "thole.form",
                       "thole.sealed.channel", "thole.counter", "thole.hello.suite",
                       "thole.refused.cause", "thole.status.reserved", "_ws.expert"),
            [["16", "0", own, "0", "2", "", "", ""], ["17", "0", own, "0", "", "", "", ""],
             ["18", "0", "0x00000000", "0", "", "3", "", ""],
             ["36", "1", number, "0", "", "", "0000000000000000", ""],
             ["36", "2", number, "1", "", "", "", ""]])


if __name__ == "__main__":
    unittest.main()
