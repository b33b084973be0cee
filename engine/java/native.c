/* native.c: the calls of libthole for the Java package. Only this file knows their structs.
 *
 * A jar may meet a later version of this library, so no function here ever changes: add another.
 * Native.java describes the arguments. Texts cross as UTF-8 in byte arrays, because the encoding of
 * JNI differs for some characters.
 */
#define _GNU_SOURCE
#include "engine/client/thole.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/eventfd.h>
#include <thole_Native.h>
#include <unistd.h>

constexpr int NS_PER_SECOND = 1'000'000'000;
constexpr int OUTCOMES_MAX = (int)thole_Native_OUTCOMES_MAX;
constexpr int OUTCOME_VALUES = (int)thole_Native_OUTCOME_VALUES;

/* With a shorter time limit an outage would stop the session. */
constexpr uint64_t ENDLESS_NS = 1ull << 60;

static void *pointer_of(jlong handle)
{
    return (void *)(uintptr_t)handle; /* NOLINT(performance-no-int-to-ptr) */
}

static jlong handle_of(const void *pointer)
{
    return (jlong)(uintptr_t)pointer;
}

static void put_values(JNIEnv *env, jlongArray out, const uint64_t *values, size_t bytes)
{
    (*env)->SetLongArrayRegion(env, out, 0, (jsize)(bytes / sizeof *values), (const jlong *)values);
}

/* Returns nullptr with a pending exception if the heap is full. */
static jbyteArray new_bytes(JNIEnv *env, const void *data, size_t bytes)
{
    jbyteArray array = (*env)->NewByteArray(env, (jsize)bytes);
    if (array != nullptr) {
        (*env)->SetByteArrayRegion(env, array, 0, (jsize)bytes, data);
    }
    return array;
}

static jbyteArray new_text(JNIEnv *env, const char *text)
{
    return new_bytes(env, text, strlen(text));
}

/* Wipe the texts first, because one may be a key. */
static void release_texts(JNIEnv *env, jbyteArray array, jbyte *texts)
{
    explicit_bzero(texts, (size_t)(*env)->GetArrayLength(env, array));
    (*env)->ReleaseByteArrayElements(env, array, texts, 0);
}

/* Take the next of several texts that each end with 0. Returns nullptr for an empty one. */
static const char *take_text(const char **rest)
{
    const char *text = *rest;
    *rest += strlen(text) + 1;
    return text[0] == '\0' ? nullptr : text;
}

/* ---- Without a client ---- */

jbyteArray Java_thole_Native_version(JNIEnv *env, jclass type)
{
    return new_text(env, thole_version());
}

jbyteArray Java_thole_Native_reasonName(JNIEnv *env, jclass type, jint reason)
{
    return new_text(env, thole_reason_name((enum thole_reason)reason));
}

jint Java_thole_Native_groupOfKey(JNIEnv *env, jclass type, jbyteArray key, jint group_count)
{
    size_t bytes = (size_t)(*env)->GetArrayLength(env, key);
    void *data = (*env)->GetPrimitiveArrayCritical(env, key, nullptr);
    if (data == nullptr) {
        return 0; /* An exception is pending. */
    }
    uint32_t group = thole_group_of_key(data, bytes, (uint32_t)group_count);
    (*env)->ReleasePrimitiveArrayCritical(env, key, data, JNI_ABORT);
    return (jint)group;
}

jlong Java_thole_Native_fingerprint(JNIEnv *env, jclass type, jlong time_ns, jbyteArray record)
{
    size_t bytes = (size_t)(*env)->GetArrayLength(env, record);
    void *data = (*env)->GetPrimitiveArrayCritical(env, record, nullptr);
    if (data == nullptr) {
        return 0; /* An exception is pending. */
    }
    uint64_t fingerprint = thole_fingerprint((uint64_t)time_ns, data, bytes);
    (*env)->ReleasePrimitiveArrayCritical(env, record, data, JNI_ABORT);
    return (jlong)fingerprint;
}

/* ---- The client ---- */

jlong Java_thole_Native_open(
    JNIEnv *env, jclass type, jbyteArray texts, jlongArray numbers, jbyteArray why)
{
    uint64_t values[6];
    (*env)->GetLongArrayRegion(env, numbers, 0, 6, (jlong *)values);
    jbyte *block =
        (*env)->ExceptionCheck(env) ? nullptr : (*env)->GetByteArrayElements(env, texts, nullptr);
    if (block == nullptr) {
        return -ENOMEM;
    }
    struct thole_settings settings = {.size = sizeof settings,
                                      .timeout_ns = ENDLESS_NS,
                                      .cluster = values[0],
                                      .memory_bytes = values[1],
                                      .group = (uint32_t)values[2],
                                      .group_count = values[3],
                                      .ack = values[4],
                                      .repeats = values[5]};
    const char *rest = (const char *)block;
    settings.config_path = take_text(&rest);
    settings.addresses = take_text(&rest);
    settings.session = take_text(&rest);
    settings.key = take_text(&rest);
    settings.net = take_text(&rest);
    struct thole_error error;
    struct thole *client = thole_client_open(&settings, &error);
    release_texts(env, texts, block);
    if (client == nullptr) {
        jsize bytes = (jsize)strnlen(error.text, (size_t)(*env)->GetArrayLength(env, why));
        (*env)->SetByteArrayRegion(env, why, 0, bytes, (const jbyte *)error.text);
        return -error.code;
    }
    return handle_of(client);
}

void Java_thole_Native_presumeRepeats(JNIEnv *env, jclass type, jlong client)
{
    thole_presume_repeats(pointer_of(client));
}

void Java_thole_Native_close(JNIEnv *env, jclass type, jlong client)
{
    thole_close(pointer_of(client));
}

jint Java_thole_Native_setFirst(JNIEnv *env, jclass type, jlong client, jlong sequence)
{
    return thole_set_first(pointer_of(client), (uint64_t)sequence);
}

jint Java_thole_Native_setKey(JNIEnv *env, jclass type, jlong client, jbyteArray key)
{
    jbyte *text = (*env)->GetByteArrayElements(env, key, nullptr);
    if (text == nullptr) {
        return -ENOMEM;
    }
    int result = thole_set_key(pointer_of(client), (const char *)text);
    release_texts(env, key, text);
    return result;
}

jint Java_thole_Native_reopen(JNIEnv *env, jclass type, jlong client)
{
    return thole_reopen(pointer_of(client));
}

void Java_thole_Native_session(JNIEnv *env, jclass type, jlong client, jlongArray out)
{
    struct thole_session session;
    thole_session(pointer_of(client), &session);
    const uint64_t values[] = {session.id, session.epoch, session.stopped};
    put_values(env, out, values, sizeof values);
}

void Java_thole_Native_early(JNIEnv *env, jclass type, jlong client, jlongArray out)
{
    struct thole_early early = {.size = sizeof early};
    (void)thole_get_early(pointer_of(client), &early); /* Only a wrong size makes it fail. */
    const uint64_t values[] = {early.replicated, early.confirmed,
                               early.failed,     early.failed_sequence,
                               early.reason,     thole_unconfirmed_offset(pointer_of(client))};
    put_values(env, out, values, sizeof values);
}

jlong Java_thole_Native_uncompared(JNIEnv *env, jclass type, jlong client)
{
    return (jlong)thole_uncompared(pointer_of(client));
}

jint Java_thole_Native_lockLeftMs(JNIEnv *env, jclass type, jlong client)
{
    return thole_lock_left_ms(pointer_of(client));
}

jlong Java_thole_Native_tenure(JNIEnv *env, jclass type, jlong client)
{
    return (jlong)thole_tenure(pointer_of(client));
}

void Java_thole_Native_health(JNIEnv *env, jclass type, jlong client, jlongArray out)
{
    struct thole_health health = {.size = sizeof health};
    (void)thole_get_health(pointer_of(client), &health); /* Only a wrong size makes it fail. */
    const uint64_t values[] = {health.silent_ns, health.queued_bytes, health.retransmissions,
                               health.log_end,   health.leader,       health.is_cut_off};
    put_values(env, out, values, sizeof values);
}

jbyteArray Java_thole_Native_errorText(JNIEnv *env, jclass type, jlong client)
{
    return new_text(env, thole_error_text(pointer_of(client)));
}

jbyteArray Java_thole_Native_explainWait(JNIEnv *env, jclass type, jlong client, jlong waited_ns)
{
    return new_text(env, thole_explain_wait(pointer_of(client), (uint64_t)waited_ns));
}

/* ---- The event loop. thole_serve() would wait for name servers. ---- */

jint Java_thole_Native_poll(JNIEnv *env, jclass type, jlong client)
{
    return thole_poll(pointer_of(client), 0);
}

jlong Java_thole_Native_timeoutNs(JNIEnv *env, jclass type, jlong client)
{
    return thole_timeout_ns(pointer_of(client));
}

jint Java_thole_Native_openWake(JNIEnv *env, jclass type)
{
    int wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    return wake < 0 ? -errno : wake;
}

void Java_thole_Native_wake(JNIEnv *env, jclass type, jint wake)
{
    (void)eventfd_write(wake, 1); /* It fails only if the counter is high, which wakes too. */
}

void Java_thole_Native_closeWake(JNIEnv *env, jclass type, jint wake)
{
    (void)close(wake);
}

void Java_thole_Native_sleep(JNIEnv *env, jclass type, jlong client, jint wake, jlong wait_ns)
{
    struct pollfd wanted[] = {{.fd = wake, .events = POLLIN},
                              {.fd = thole_fd(pointer_of(client)), .events = POLLIN}};
    const struct timespec limit = {wait_ns / NS_PER_SECOND, wait_ns % NS_PER_SECOND};
    if (ppoll(wanted, 2, wait_ns < 0 ? nullptr : &limit, nullptr) > 0 && wanted[0].revents != 0) {
        eventfd_t count = 0;
        (void)eventfd_read(wake, &count);
    }
}

jbyteArray Java_thole_Native_beginLookup(JNIEnv *env, jclass type, jlong client)
{
    struct thole_lookup lookup;
    bool is_due = thole_lookup_begin(pointer_of(client), &lookup);
    return is_due ? new_bytes(env, &lookup, sizeof lookup) : nullptr;
}

void Java_thole_Native_runLookup(JNIEnv *env, jclass type, jbyteArray state)
{
    struct thole_lookup lookup;
    (*env)->GetByteArrayRegion(env, state, 0, sizeof lookup, (jbyte *)&lookup);
    if (!(*env)->ExceptionCheck(env)) {
        thole_lookup_run(&lookup);
        (*env)->SetByteArrayRegion(env, state, 0, sizeof lookup, (const jbyte *)&lookup);
    }
}

void Java_thole_Native_endLookup(JNIEnv *env, jclass type, jlong client, jbyteArray state)
{
    struct thole_lookup lookup;
    (*env)->GetByteArrayRegion(env, state, 0, sizeof lookup, (jbyte *)&lookup);
    if (!(*env)->ExceptionCheck(env)) {
        thole_lookup_end(pointer_of(client), &lookup);
    }
}

/* ---- Appends. They never wait, so they may hold up the garbage collector. ---- */

jint Java_thole_Native_appendTagged(
    JNIEnv *env, jclass type, jlong client, jbyteArray record, jlong offset, jlong tag)
{
    size_t bytes = (size_t)(*env)->GetArrayLength(env, record);
    void *data = (*env)->GetPrimitiveArrayCritical(env, record, nullptr);
    if (data == nullptr) {
        return -ENOMEM;
    }
    int result = offset < 0 ? thole_append(pointer_of(client), data, bytes, (uint64_t)tag)
                            : thole_append_at(pointer_of(client), data, bytes, (uint64_t)offset,
                                              (uint64_t)tag);
    (*env)->ReleasePrimitiveArrayCritical(env, record, data, JNI_ABORT);
    return result;
}

jint Java_thole_Native_appendBatchTagged(JNIEnv *env,
                                         jclass type,
                                         jlong client,
                                         jbyteArray joined,
                                         jlongArray layout,
                                         jlong offset,
                                         jlong tag)
{
    static_assert(sizeof(struct thole_data) == 2 * sizeof(jlong) &&
                      offsetof(struct thole_data, bytes) == sizeof(jlong),
                  "the layout serves as the list of records");
    size_t count = (size_t)(*env)->GetArrayLength(env, layout) / 2;
    struct thole_data *list = (*env)->GetPrimitiveArrayCritical(env, layout, nullptr);
    if (list == nullptr) {
        return -ENOMEM;
    }
    int result = -ENOMEM;
    char *data = (*env)->GetPrimitiveArrayCritical(env, joined, nullptr);
    if (data != nullptr) {
        for (size_t i = 0, at = 0; i < count; at += list[i++].bytes) {
            list[i].data = data + at;
        }
        result =
            thole_append_batch(pointer_of(client), list, count, (uint64_t)offset, (uint64_t)tag);
        (*env)->ReleasePrimitiveArrayCritical(env, joined, data, JNI_ABORT);
    }
    (*env)->ReleasePrimitiveArrayCritical(env, layout, list, 0);
    return result;
}

jint Java_thole_Native_nextOutcomes(JNIEnv *env, jclass type, jlong client, jlongArray out)
{
    uint64_t values[OUTCOMES_MAX][OUTCOME_VALUES];
    struct thole_completion done = {.reason = THOLE_NONE};
    int count = 0;
    while (count < OUTCOMES_MAX && done.reason == THOLE_NONE &&
           thole_next(pointer_of(client), &done, 1) == 1) {
        const uint64_t outcome[OUTCOME_VALUES] = {done.outcome, done.offset, done.reason,
                                                  done.sequence, done.detail};
        memcpy(values[count++], outcome, sizeof outcome);
    }
    put_values(env, out, values[0], (size_t)count * sizeof values[0]);
    return count;
}

jint Java_thole_Native_cancel(JNIEnv *env, jclass type, jlong client, jlong tag)
{
    return (jint)thole_cancel(pointer_of(client), (uint64_t)tag);
}

/* ---- Callers and their losses ---- */

void Java_thole_Native_setCaller(JNIEnv *env, jclass type, jlong client, jlong caller, jlong tenure)
{
    thole_set_caller(pointer_of(client), (uint64_t)caller, (uint64_t)tenure);
}

void Java_thole_Native_notice(JNIEnv *env, jclass type, jlong client, jlong tag)
{
    thole_notice(pointer_of(client), (uint64_t)tag);
}

jint Java_thole_Native_addLoss(
    JNIEnv *env, jclass type, jlong client, jlongArray numbers, jbyteArray why)
{
    uint64_t values[6];
    (*env)->GetLongArrayRegion(env, numbers, 0, 6, (jlong *)values);
    jbyte *text =
        (*env)->ExceptionCheck(env) ? nullptr : (*env)->GetByteArrayElements(env, why, nullptr);
    if (text == nullptr) {
        return -ENOMEM;
    }
    const struct thole_loss loss = {.size = sizeof loss,
                                    .caller = values[0],
                                    .tag = values[1],
                                    .sequence = values[2],
                                    .detail = values[3],
                                    .outcome = values[4] != 0 ? THOLE_UNKNOWN : THOLE_REFUSED,
                                    .code = (int)values[5]};
    int result = thole_add_loss(pointer_of(client), &loss, (const char *)text);
    (*env)->ReleaseByteArrayElements(env, why, text, JNI_ABORT);
    return result;
}

jint Java_thole_Native_takeLosses(
    JNIEnv *env, jclass type, jlong client, jlong caller, jboolean is_closing, jlongArray out)
{
    struct thole_loss loss = {.size = sizeof loss, .caller = (uint64_t)caller};
    int result = thole_get_losses(pointer_of(client), &loss, is_closing);
    thole_release_losses(pointer_of(client), (uint64_t)caller, loss.mark);
    const uint64_t values[] = {loss.kind,        loss.reason,   (uint64_t)loss.code,
                               loss.has_unknown, loss.sequence, loss.detail};
    put_values(env, out, values, sizeof values);
    return result;
}

/* ---- Readers ---- */

jlong Java_thole_Native_openReader(JNIEnv *env, jclass type, jlong client, jlongArray numbers)
{
    uint64_t values[11] = {}; /* An older jar passes fewer. */
    const jsize count = (*env)->GetArrayLength(env, numbers);
    (*env)->GetLongArrayRegion(env, numbers, 0, count < 11 ? count : 11, (jlong *)values);
    if ((*env)->ExceptionCheck(env)) {
        return -EINVAL;
    }
    const struct thole_range range = {.size = sizeof range,
                                      .from = values[0],
                                      .last = values[1],
                                      .count = values[2],
                                      .since_ns = values[3],
                                      .until_ns = values[4],
                                      .node = (uint32_t)values[5],
                                      .follow = values[6] != 0,
                                      .linearizable = values[7] != 0,
                                      .large = true,
                                      .stale = values[9] != 0,
                                      .accept_trimmed = values[10] != 0};
    struct thole_reader *reader = nullptr;
    int result = thole_reader_open(pointer_of(client), &range, &reader);
    result = result != 0 ? result : thole_reader_expect(reader, values[8]);
    if (result != 0) {
        thole_reader_close(reader);
        return result;
    }
    return handle_of(reader);
}

jbyteArray Java_thole_Native_nextRecord(JNIEnv *env, jclass type, jlong reader, jlongArray out)
{
    const struct thole_item *item = nullptr;
    const int result = thole_reader_next(pointer_of(reader), &item, THOLE_NO_POLL);
    if (result != 1) {
        put_values(env, out, &(uint64_t){(uint64_t)result}, sizeof(uint64_t));
        return nullptr;
    }
    const uint64_t values[] = {item->offset,   item->term,    item->session,
                               item->sequence, item->time_ns, item->continues};
    put_values(env, out, values, sizeof values);
    return (*env)->ExceptionCheck(env) ? nullptr : new_bytes(env, item->data, item->bytes);
}

jint Java_thole_Native_bounds(JNIEnv *env, jclass type, jlong reader, jlongArray out)
{
    struct thole_bounds bounds = {.size = sizeof bounds};
    const int result = thole_reader_bounds(pointer_of(reader), &bounds, THOLE_NO_POLL);
    const uint64_t values[] = {bounds.start, bounds.end, bounds.period_start, bounds.period_end,
                               bounds.may_lack_records};
    put_values(env, out, values, sizeof values);
    return result;
}

jbyteArray
Java_thole_Native_explainReaderWait(JNIEnv *env, jclass type, jlong reader, jlong waited_ns)
{
    const char *text = thole_reader_explain_wait(pointer_of(reader), (uint64_t)waited_ns);
    return text == nullptr ? nullptr : new_text(env, text);
}

void Java_thole_Native_closeReader(JNIEnv *env, jclass type, jlong reader)
{
    thole_reader_close(pointer_of(reader));
}

/* ---- Requests ---- */

jlong Java_thole_Native_beginRequest(
    JNIEnv *env, jclass type, jlong client, jint verb, jbyteArray name, jlong value, jlong limit_ns)
{
    jbyte *text = (*env)->GetByteArrayElements(env, name, nullptr);
    if (text == nullptr) {
        return -ENOMEM;
    }
    const struct thole_query query = {.size = sizeof query,
                                      .verb = (enum thole_verb)verb,
                                      .name = (const char *)text,
                                      .value = (uint64_t)value,
                                      .timeout_ns = (uint64_t)limit_ns};
    struct thole_request *request = nullptr;
    int result = thole_request_begin(pointer_of(client), &query, &request);
    (*env)->ReleaseByteArrayElements(env, name, text, JNI_ABORT);
    return result != 0 ? result : handle_of(request);
}

jlong Java_thole_Native_checkRequest(JNIEnv *env, jclass type, jlong request)
{
    struct thole_answer answer = {.size = sizeof answer};
    int result = thole_request_wait(pointer_of(request), &answer, THOLE_NO_POLL);
    return result != 0 ? result : (jlong)answer.value;
}

void Java_thole_Native_closeRequest(JNIEnv *env, jclass type, jlong request)
{
    thole_request_close(pointer_of(request));
}

/* ---- Only the jar of 0.9.0 calls these. ---- */

jint Java_thole_Native_append(
    JNIEnv *env, jclass type, jlong client, jbyteArray record, jint bytes, jlong offset)
{
    return Java_thole_Native_appendTagged(env, type, client, record, offset, 0);
}

jint Java_thole_Native_appendBatch(
    JNIEnv *env, jclass type, jlong client, jbyteArray joined, jlongArray layout, jlong offset)
{
    return Java_thole_Native_appendBatchTagged(env, type, client, joined, layout, offset, 0);
}

jint Java_thole_Native_unsent(JNIEnv *env, jclass type, jlong client)
{
    return (jint)thole_unsent(pointer_of(client));
}

jint Java_thole_Native_withdraw(JNIEnv *env, jclass type, jlong client, jint count)
{
    return thole_withdraw(pointer_of(client), (uint32_t)count);
}
