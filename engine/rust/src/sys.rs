//! The declarations of `thole.h` that the crate uses.
#![allow(non_camel_case_types)]

use std::os::raw::{c_char, c_int, c_void};

/// Declares constants and structs, and for the test a C assertion about each value and member.
macro_rules! header {
    ($(const $constant:ident: $kind:ty = $value:expr;)*
     $(struct $name:ident { $($member:ident: $type:ty,)* })*) => {
        $(pub const $constant: $kind = $value;)*
        $(
            #[repr(C)]
            #[derive(Clone, Copy, Debug)]
            pub struct $name { $(pub $member: $type,)* }

            impl Default for $name {
                fn default() -> Self {
                    // SAFETY: zero is valid for numbers, booleans and raw pointers.
                    unsafe { std::mem::zeroed() }
                }
            }
        )*

        #[cfg(test)]
        fn assertions() -> Vec<String> {
            use std::mem::size_of;
            let mut assertions = vec![$(format!("{} == {}u", stringify!($constant), $constant),)*];
            $(
                let (name, value) = (stringify!($name), $name::default());
                assertions.push(format!("sizeof(struct {name}) == {}", size_of::<$name>()));
                $(
                    let (member, bytes) = (stringify!($member), size_of::<$type>());
                    let at = &value.$member as *const _ as usize - &value as *const _ as usize;
                    assertions.push(format!("offsetof(struct {name}, {member}) == {at}"));
                    assertions.push(format!("sizeof((struct {name} *)0)->{member} == {bytes}"));
                )*
            )*
            assertions
        }
    };
}

header! {
    const ENOENT: c_int = 2;
    const EINTR: c_int = 4;
    const EAGAIN: c_int = 11;
    const EBUSY: c_int = 16;
    const EINVAL: c_int = 22;
    const ENOLCK: c_int = 37;
    const ESHUTDOWN: c_int = 108;
    const ETIMEDOUT: c_int = 110;
    const EINPROGRESS: c_int = 115;
    const ECANCELED: c_int = 125;

    const THOLE_ANY_CALLER: u64 = u64::MAX;
    const THOLE_ANY_OFFSET: u64 = u64::MAX;
    const THOLE_NO_OFFSET: u64 = u64::MAX;
    const THOLE_START: u64 = u64::MAX;
    const THOLE_END: u64 = u64::MAX - 1;
    const THOLE_NO_POLL: c_int = -2;
    const THOLE_NO_TIME: u64 = 0;
    const THOLE_NO_FINGERPRINT: u64 = 0;
    const THOLE_NEVER: u64 = u64::MAX;

    const THOLE_COMMITTED: u32 = 0;
    const THOLE_REFUSED: u32 = 1;
    const THOLE_UNKNOWN: u32 = 2;
    const THOLE_REPLICATED: u32 = 3;

    const THOLE_ACK_DURABLE: u64 = 0;
    const THOLE_ACK_EARLY: u64 = 1;

    const THOLE_REPEATS_CHECK_RECOVERED: u64 = 0;
    const THOLE_REPEATS_CHECK: u64 = 1;
    const THOLE_REPEATS_ACCEPT: u64 = 2;

    const THOLE_NONE: u32 = 0;
    const THOLE_TIMED_OUT: u32 = 1;
    const THOLE_CONDITION: u32 = 2;
    const THOLE_FENCED: u32 = 3;
    const THOLE_EXPIRED: u32 = 4;
    const THOLE_FULL: u32 = 5;
    const THOLE_GAP: u32 = 6;
    const THOLE_UNSUPPORTED: u32 = 7;
    const THOLE_DENIED: u32 = 8;
    const THOLE_MOVED: u32 = 9;
    const THOLE_UNCONFIRMED: u32 = 10;
    const THOLE_DIFFERS: u32 = 11;
    const THOLE_UNCOMPARED: u64 = 2;

    const THOLE_GET_GROUP_COUNT: u32 = 2;
    const THOLE_GET_POSITION: u32 = 3;
    const THOLE_SET_POSITION: u32 = 4;
    const THOLE_REWIND_POSITION: u32 = 5;
    const THOLE_FORGET_POSITION: u32 = 6;
    const THOLE_CONNECT: u32 = 7;
    const THOLE_END_SESSION: u32 = 8;
    const THOLE_LOCK: u32 = 9;
    const THOLE_UNLOCK: u32 = 10;
    const THOLE_TRIM: u32 = 11;
    const THOLE_FORCE_TRIM: u32 = 12;
    const THOLE_TRIM_UP_TO_READERS: u32 = 13;
    const THOLE_FLUSH: u32 = 14;

    struct thole_settings {
        size: usize,
        config_path: *const c_char,
        addresses: *const c_char,
        cluster: u64,
        session: *const c_char,
        memory_bytes: u64,
        timeout_ns: u64,
        records_max: u32,
        group: u32,
        on_completion: *const c_void,
        context: *mut c_void,
        key: *const c_char,
        net: *const c_char,
        group_count: u64,
        ack: u64,
        reserved: u64,
        repeats: u64,
        touch_memory: u64,
    }

    struct thole_early {
        size: usize,
        replicated: u64,
        confirmed: u64,
        failed: u64,
        failed_sequence: u64,
        reason: u32,
        reserved: u32,
    }

    struct thole_loss {
        size: usize,
        caller: u64,
        tag: u64,
        sequence: u64,
        detail: u64,
        count: u64,
        mark: u64,
        outcome: u32,
        reason: u32,
        code: c_int,
        kind: u32,
        has_unknown: bool,
        reserved: [u8; 7],
    }

    struct thole_health {
        size: usize,
        silent_ns: u64,
        queued_bytes: u64,
        retransmissions: u64,
        log_end: u64,
        leader: u8,
        is_cut_off: bool,
        reserved: [u8; 6],
    }

    struct thole_lookup {
        hosts: [[c_char; 256]; 16],
        addresses: [[u32; 4]; 16],
    }

    struct thole_error {
        code: c_int,
        text: [c_char; 512],
    }

    struct thole_completion {
        tag: u64,
        sequence: u64,
        offset: u64,
        detail: u64,
        outcome: u32,
        reason: u32,
    }

    struct thole_data {
        data: *const u8,
        bytes: usize,
    }

    struct thole_session {
        id: u64,
        next: u64,
        epoch: u32,
        stopped: u32,
    }

    struct thole_range {
        size: usize,
        from: u64,
        last: u64,
        count: u64,
        since_ns: u64,
        until_ns: u64,
        node: u32,
        follow: bool,
        linearizable: bool,
        large: bool,
        stale: bool,
        accept_trimmed: bool,
        reserved: [u8; 7],
    }

    struct thole_item {
        offset: u64,
        term: u64,
        session: u64,
        sequence: u64,
        time_ns: u64,
        data: *const u8,
        bytes: u32,
        continues: bool,
    }

    struct thole_bounds {
        size: usize,
        start: u64,
        end: u64,
        period_start: u64,
        period_end: u64,
        may_lack_records: bool,
        reserved: [u8; 7],
    }

    struct thole_query {
        size: usize,
        name: *const c_char,
        value: u64,
        timeout_ns: u64,
        verb: u32,
        reserved: u32,
    }

    struct thole_answer {
        size: usize,
        value: u64,
        status: [u64; 145],
    }
}

#[repr(C)]
pub struct thole([u8; 0]);
#[repr(C)]
pub struct thole_reader([u8; 0]);
#[repr(C)]
pub struct thole_request([u8; 0]);

extern "C" {
    pub fn thole_client_open(settings: &thole_settings, error: &mut thole_error) -> *mut thole;
    pub fn thole_group_of_key(key: *const u8, key_bytes: usize, group_count: u32) -> u32;
    pub fn thole_set_key(client: *mut thole, key: *const c_char) -> c_int;
    pub fn thole_close(client: *mut thole);
    pub fn thole_error_text(client: *mut thole) -> *const c_char;

    pub fn thole_append(client: *mut thole, data: *const u8, bytes: usize, tag: u64) -> c_int;
    pub fn thole_append_at(
        client: *mut thole,
        data: *const u8,
        bytes: usize,
        offset: u64,
        tag: u64,
    ) -> c_int;
    pub fn thole_append_batch(
        client: *mut thole,
        records: *const thole_data,
        count: usize,
        offset: u64,
        tag: u64,
    ) -> c_int;
    pub fn thole_next(client: *mut thole, completions: *mut thole_completion, count: u32) -> u32;
    pub fn thole_pending(client: *mut thole) -> u32;

    pub fn thole_set_caller(client: *mut thole, caller: u64, tenure: u64);
    pub fn thole_add_loss(client: *mut thole, loss: &thole_loss, text: *const c_char) -> c_int;
    pub fn thole_notice(client: *mut thole, tag: u64);
    pub fn thole_get_losses(client: *mut thole, loss: &mut thole_loss, is_closing: bool) -> c_int;
    pub fn thole_release_losses(client: *mut thole, caller: u64, mark: u64);

    pub fn thole_poll(client: *mut thole, timeout_ms: c_int) -> c_int;
    pub fn thole_serve(client: *mut thole, timeout_ms: c_int) -> c_int;
    pub fn thole_wake(client: *mut thole);
    pub fn thole_get_early(client: *mut thole, early: *mut thole_early) -> c_int;
    pub fn thole_unconfirmed_offset(client: *mut thole) -> u64;
    pub fn thole_fd(client: *mut thole) -> c_int;
    pub fn thole_timeout_ns(client: *mut thole) -> i64;
    pub fn thole_look_up_hosts(client: *mut thole) -> bool;
    pub fn thole_lookup_is_due(client: *mut thole) -> bool;
    pub fn thole_lookup_begin(client: *mut thole, lookup: &mut thole_lookup) -> bool;
    pub fn thole_lookup_run(lookup: &mut thole_lookup);
    pub fn thole_lookup_end(client: *mut thole, lookup: &thole_lookup);
    pub fn thole_get_health(client: *mut thole, health: &mut thole_health) -> c_int;
    pub fn thole_explain_wait(client: *mut thole, waited_ns: u64) -> *const c_char;

    pub fn thole_session(client: *mut thole, session: &mut thole_session);
    pub fn thole_uncompared(client: *mut thole) -> u64;
    pub fn thole_presume_repeats(client: *mut thole);
    pub fn thole_end_repeats(client: *mut thole) -> c_int;
    pub fn thole_set_first(client: *mut thole, sequence: u64) -> c_int;
    pub fn thole_reopen(client: *mut thole) -> c_int;
    pub fn thole_lock_left_ms(client: *mut thole) -> c_int;
    pub fn thole_tenure(client: *mut thole) -> u64;

    pub fn thole_reader_open(
        client: *mut thole,
        range: &thole_range,
        reader: &mut *mut thole_reader,
    ) -> c_int;
    pub fn thole_reader_next(
        reader: *mut thole_reader,
        item: &mut *const thole_item,
        timeout_ms: c_int,
    ) -> c_int;
    pub fn thole_reader_bounds(
        reader: *mut thole_reader,
        bounds: &mut thole_bounds,
        timeout_ms: c_int,
    ) -> c_int;
    pub fn thole_reader_explain_wait(reader: *mut thole_reader, waited_ns: u64) -> *const c_char;
    pub fn thole_reader_meets_untimed(reader: *mut thole_reader) -> bool;
    pub fn thole_fingerprint(time_ns: u64, data: *const u8, bytes: usize) -> u64;
    pub fn thole_reader_expect(reader: *mut thole_reader, fingerprint: u64) -> c_int;
    pub fn thole_reader_close(reader: *mut thole_reader);

    pub fn thole_ask(client: *mut thole, query: &thole_query, answer: *mut thole_answer) -> c_int;
    pub fn thole_request_begin(
        client: *mut thole,
        query: &thole_query,
        request: &mut *mut thole_request,
    ) -> c_int;
    pub fn thole_request_wait(
        request: *mut thole_request,
        answer: &mut thole_answer,
        timeout_ms: c_int,
    ) -> c_int;
    pub fn thole_request_close(request: *mut thole_request);
}

#[test]
fn constants_and_layouts_are_those_of_the_header() {
    use std::io::Write;
    use std::process::{Command, Stdio};

    let header = concat!(env!("CARGO_MANIFEST_DIR"), "/../client/thole.h");
    let mut compiler = Command::new("cc")
        .args([
            "-fsyntax-only",
            "-include",
            "errno.h",
            "-include",
            header,
            "-xc",
            "-",
        ])
        .stdin(Stdio::piped())
        .spawn()
        .unwrap();
    for assertion in assertions() {
        let source = compiler.stdin.as_mut().unwrap();
        writeln!(source, "_Static_assert({assertion}, {assertion:?});").unwrap();
    }
    assert!(compiler.wait().unwrap().success());
}
