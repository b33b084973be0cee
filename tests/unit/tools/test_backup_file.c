/* test_backup_file.c: the file format of a backup: checks cover every byte and the end of the file,
 * and a refusal names the position of the damage. Also the id of a restore. */
#include "engine/tools/common/backup_file.h"

#include "engine/base/crc.h"
#include "engine/base/level.h"
#include "engine/tools/backup/restore_id.h"
#include "tests/support/cmocka.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

constexpr uint32_t FIRST_OFFSET = 7;
constexpr uint64_t CLUSTER = 0x9f3c0a4e5b6d7788;
constexpr uint32_t FILE_BYTES = 4096;

static const char *const payloads[] = {"one", "", "three, which is longer", "4"};
constexpr uint64_t PAYLOADS = sizeof payloads / sizeof payloads[0];

static const struct backup_header source = {.version = BACKUP_VERSION_LARGE,
                                            .level = LEVEL_SERVED,
                                            .node = 2,
                                            .cluster = CLUSTER,
                                            .first_offset = FIRST_OFFSET,
                                            .end_offset = 7 + PAYLOADS};

/* Each test has its own file, with a complete backup. */
struct fixture {
    char path[64];
    uint8_t bytes[FILE_BYTES];
    uint32_t count;
};

static struct backup_reader reader; /* Large. */

static void write_bytes(const struct fixture *fixture, const uint8_t *bytes, uint32_t count)
{
    FILE *file = fopen(fixture->path, "wbe");
    assert_non_null(file);
    assert_int_equal(fwrite(bytes, 1, count, file), count);
    assert_int_equal(fclose(file), 0);
}

static void
begin(struct backup_writer *writer, const char *path, const struct backup_header *header)
{
    static struct block_output output;
    assert_int_equal(block_output_open_file(&output, open(path, O_RDWR | O_TRUNC)), 0);
    backup_begin(writer, &output, header);
}

/* End the backup, and copy its start to the fixture, if there is one. Returns 0 or -errno. */
static int end(struct backup_writer *writer, struct fixture *fixture)
{
    const int result = backup_end(writer);
    if (fixture != nullptr) {
        fixture->count = (uint32_t)pread(writer->output->fd, fixture->bytes, FILE_BYTES, 0);
    }
    block_output_close(writer->output);
    assert_int_equal(close(writer->output->fd), 0);
    return result;
}

static int set_up(void **state)
{
    static struct fixture fixture;
    strcpy(fixture.path, "/tmp/test_backup_file.XXXXXX");
    assert_int_equal(close(mkstemp(fixture.path)), 0);
    struct backup_writer writer;
    begin(&writer, fixture.path, &source);
    for (uint32_t i = 0; i < PAYLOADS; i++) {
        backup_put(&writer, 0, (const uint8_t *)payloads[i], (uint32_t)strlen(payloads[i]), false);
    }
    assert_int_equal(end(&writer, &fixture), 0);
    assert_int_equal(fixture.count, writer.file_bytes);
    *state = &fixture;
    return 0;
}

static int tear_down(void **state)
{
    const struct fixture *fixture = *state;
    return unlink(fixture->path);
}

/* Read the file up to its end or to damage. Returns the number of records. */
static uint32_t read_all(const char *path, struct fault *fault)
{
    uint32_t count = 0;
    *fault = (struct fault){0};
    if (backup_open(&reader, path, fault) != 0) {
        assert_true(reader.fd < 0);
        return 0;
    }
    while (backup_next(&reader, fault) > 0) {
        count++;
    }
    backup_close(&reader);
    return count;
}

/* The position of the damage, from the message. */
static uint64_t damage_position(const struct fault *fault)
{
    static const char words[] = "damaged at byte ";
    const char *at = strstr(fault->text, words);
    assert_int_equal(fault->code, FAULT_FAILED);
    assert_non_null(at);
    assert_non_null(strstr(fault->text, "thole backup")); /* The remedy. */
    return strtoull(at + strlen(words), nullptr, 10);
}

static void impossible_batch_is_damage(void **state)
{
    static const uint8_t zeros[RECORD_BYTES_MAX];
    static const struct {
        uint64_t time_ns;
        uint32_t bytes;
        bool continues;
    } seconds[] = {{1, 1, false}, {2, 1, false}, {1, RECORD_BYTES_MAX, false}, {1, 1, true}};
    const struct fixture *fixture = *state;
    const struct backup_header header = {.version = BACKUP_VERSION_BATCHES,
                                         .level = LEVEL_BATCHES,
                                         .node = 1,
                                         .cluster = CLUSTER,
                                         .end_offset = 2};
    for (size_t i = 0; i < sizeof seconds / sizeof seconds[0]; i++) {
        struct backup_writer writer;
        struct fault fault;
        begin(&writer, fixture->path, &header);
        backup_put(&writer, 1, zeros, RECORD_BYTES_MAX, true);
        backup_put(&writer, seconds[i].time_ns, zeros, seconds[i].bytes, seconds[i].continues);
        assert_int_equal(end(&writer, nullptr), 0);
        assert_int_equal(read_all(fixture->path, &fault), i == 0 ? 2 : 1);
        assert_int_equal(fault.code, i == 0 ? 0 : FAULT_FAILED);
    }
}

static void backup_is_read_as_it_was_written(void **state)
{
    const struct fixture *fixture = *state;
    struct fault fault = {0};
    assert_int_equal(backup_open(&reader, fixture->path, &fault), 0);
    assert_int_equal(reader.header.cluster, CLUSTER);
    assert_int_equal(reader.header.node, 2);
    for (uint32_t i = 0; i < PAYLOADS; i++) {
        assert_int_equal(reader.next_offset, FIRST_OFFSET + i);
        assert_int_equal(backup_next(&reader, &fault), 1);
        assert_int_equal(reader.bytes, strlen(payloads[i]));
        assert_memory_equal(reader.payload, payloads[i], reader.bytes);
    }
    assert_int_equal(backup_next(&reader, &fault), 0);
    assert_int_equal(fault.code, 0);
    assert_int_equal(reader.trailer.record_count, PAYLOADS);
    assert_int_equal(reader.trailer.file_bytes + sizeof reader.trailer, fixture->count);
    backup_close(&reader);
}

static void every_flipped_bit_is_detected(void **state)
{
    struct fixture *fixture = *state;
    for (uint32_t at = 0; at < fixture->count; at++) {
        for (uint32_t bit = 0; bit < 8; bit++) {
            struct fault fault;
            fixture->bytes[at] ^= (uint8_t)(1u << bit);
            write_bytes(fixture, fixture->bytes, fixture->count);
            fixture->bytes[at] ^= (uint8_t)(1u << bit);
            uint32_t records = read_all(fixture->path, &fault);
            assert_true(damage_position(&fault) <= at);
            assert_true(records <= PAYLOADS);
        }
    }
}

static void truncated_file_is_refused_at_its_end(void **state)
{
    const struct fixture *fixture = *state;
    for (uint32_t count = 0; count < fixture->count; count++) {
        struct fault fault;
        write_bytes(fixture, fixture->bytes, count);
        (void)read_all(fixture->path, &fault);
        assert_int_equal(damage_position(&fault), count);
        assert_non_null(strstr(fault.text, "the file ends there"));
    }
}

static void bytes_after_the_trailer_are_refused(void **state)
{
    struct fixture *fixture = *state;
    struct fault fault;
    write_bytes(fixture, fixture->bytes, fixture->count + 1);
    assert_int_equal(read_all(fixture->path, &fault), PAYLOADS);
    assert_int_equal(damage_position(&fault), fixture->count);
    assert_non_null(strstr(fault.text, "the file continues after its trailer"));
}

static void other_file_is_refused_as_no_backup(void **state)
{
    const struct fixture *fixture = *state;
    uint8_t text[200];
    struct fault fault;
    memset(text, 'x', sizeof text);
    write_bytes(fixture, text, sizeof text);
    assert_int_equal(read_all(fixture->path, &fault), 0);
    assert_int_equal(damage_position(&fault), 0);
    assert_non_null(strstr(fault.text, "this is not a backup"));
    fault = (struct fault){0};
    assert_true(backup_open(&reader, "/nowhere/x.bak", &fault) < 0);
    assert_int_equal(fault.code, FAULT_ENVIRONMENT);
    assert_non_null(strstr(fault.text, "/nowhere/x.bak"));
    fault = (struct fault){0};
    assert_true(backup_open(&reader, "/tmp", &fault) < 0); /* A folder. */
    assert_int_equal(fault.code, FAULT_ENVIRONMENT);
}

static void header_seal(struct fixture *fixture, const struct backup_header *header)
{
    uint32_t crc = crc32c(0, header, sizeof *header - 4);
    memcpy(fixture->bytes, header, sizeof *header);
    memcpy(fixture->bytes + sizeof *header - 4, &crc, sizeof crc);
    write_bytes(fixture, fixture->bytes, fixture->count);
}

static void other_version_is_no_damage(void **state)
{
    struct fixture *fixture = *state;
    struct backup_header header;
    struct fault fault;
    memcpy(&header, fixture->bytes, sizeof header);
    header.version = BACKUP_VERSION_LOG_ID + 1;
    header.more[0] = 1; /* A later version may use these bytes. */
    header_seal(fixture, &header);
    (void)read_all(fixture->path, &fault);
    assert_int_equal(fault.code, FAULT_ENVIRONMENT);
    assert_non_null(strstr(fault.text, "format 6"));
}

static void impossible_header_is_refused_despite_a_good_checksum(void **state)
{
    struct fixture *fixture = *state;
    struct backup_header good;
    memcpy(&good, fixture->bytes, sizeof good);
    struct backup_header bad[14];
    for (uint32_t i = 0; i < 14; i++) {
        bad[i] = good;
    }
    bad[0].node = 0;
    bad[1].node = NODE_ID_MAX + 1;
    bad[2].cluster = 0;
    bad[3].end_offset = good.first_offset - 1;
    bad[4].end_offset = BACKUP_OFFSET_LIMIT;
    bad[5].state = BACKUP_EMPTY_STATE;
    bad[6].more[3] = 1;
    bad[7].version = bad[10].version = BACKUP_VERSION;
    bad[7].level = bad[10].level = 0;
    bad[7].group_count = 2; /* Format 1 has no sets. */
    backup_choose_format(&bad[8], LEVEL_NEWEST + 1);
    bad[9].group = 2;
    bad[9].group_count = 2;
    bad[10].protection = PROTECTION_KEYS; /* Format 1 has none. */
    bad[11].protection = PROTECTION_ENCRYPTION;
    bad[12].log_id = 1;
    bad[13].state = BACKUP_STORES_STATE + 1;
    backup_choose_format(&bad[13], LEVEL_NEWEST);
    for (uint32_t i = 0; i < 14; i++) {
        struct fault fault;
        header_seal(fixture, &bad[i]);
        assert_int_equal(read_all(fixture->path, &fault), 0);
        assert_int_equal(damage_position(&fault), 0);
    }
    /* A changed end offset contradicts the number of records. */
    for (int by = -1; by <= 1; by += 2) {
        struct fault fault;
        struct backup_header other = good;
        other.end_offset += (uint64_t)by;
        header_seal(fixture, &other);
        (void)read_all(fixture->path, &fault);
        assert_true(damage_position(&fault) >= sizeof good);
    }
}

static void failed_write_is_reported_at_the_end(void **state)
{
    (void)state;
    struct backup_writer writer;
    begin(&writer, "/dev/full", &source);
    backup_put(&writer, 0, (const uint8_t *)"x", 1, false);
    for (uint64_t offset = FIRST_OFFSET + 1; offset < source.end_offset; offset++) {
        backup_put(&writer, 0, (const uint8_t *)"x", 1, false);
    }
    assert_int_equal(end(&writer, nullptr), -ENOSPC);
}

static struct config three_nodes(void)
{
    struct config config = {.cluster = 5, .node_count = 3, .segment_bytes = SEGMENT_BYTES_DEFAULT};
    for (uint32_t i = 0; i < 3; i++) {
        config.nodes[i].id = (uint8_t)(i + 1);
        config.nodes[i].address.port = (uint16_t)(7001 + i);
    }
    return config;
}

static void restore_id_is_parsed_from_its_text_alone(void **state)
{
    const struct fixture *fixture = *state;
    struct fault fault;
    (void)read_all(fixture->path, &fault);
    struct config config = three_nodes();
    struct restore_id id = restore_id_of(0xabc, &config, &reader.header, &reader.trailer);
    struct restore_id found;
    char text[RESTORE_ID_BYTES];
    assert_true(restore_id_parse(restore_id_format(&id, text), &found));
    assert_memory_equal(&found, &id, sizeof id);
    for (uint32_t i = 0; text[i] != '\0'; i++) {
        char kept = text[i];
        for (const char *bad = "gG A\n"; *bad != '\0'; bad++) {
            text[i] = *bad;
            assert_false(restore_id_parse(text, &found));
        }
        text[i] = '\0';
        assert_false(restore_id_parse(text, &found));
        text[i] = kept;
    }
    assert_false(restore_id_parse("", &found));
    assert_false(restore_id_parse("0000000000000abc-00000000-00000000x", &found));
    assert_false(restore_id_parse("0000000000000000-00000000-00000000", &found));
}

static void restore_id_depends_on_what_machines_must_agree_on(void **state)
{
    const struct fixture *fixture = *state;
    struct fault fault;
    (void)read_all(fixture->path, &fault);
    struct config config = three_nodes();
    struct restore_id id = restore_id_of(1, &config, &reader.header, &reader.trailer);
    struct config same = config;
    strcpy(same.nodes[1].data, "elsewhere");
    same.size_bytes = 1;
    struct restore_id again = restore_id_of(1, &same, &reader.header, &reader.trailer);
    assert_memory_equal(&again, &id, sizeof id);
    struct config others[5];
    for (uint32_t i = 0; i < 5; i++) {
        others[i] = config;
    }
    others[0].cluster++;
    others[1].segment_bytes *= 2;
    others[2].node_count--;
    others[3].nodes[2].address.port++;
    others[4].nodes[2].id++;
    for (uint32_t i = 0; i < 5; i++) {
        again = restore_id_of(1, &others[i], &reader.header, &reader.trailer);
        assert_int_not_equal(again.configuration_crc, id.configuration_crc);
        assert_int_equal(again.backup_crc, id.backup_crc);
    }
    struct backup_header header = reader.header;
    struct backup_trailer trailer = reader.trailer;
    header.cluster++;
    header.crc = crc32c(0, &header, sizeof header - 4);
    trailer.file_crc++;
    trailer.crc = crc32c(0, &trailer, sizeof trailer - 4);
    again = restore_id_of(1, &config, &header, &reader.trailer);
    assert_int_equal(again.configuration_crc, id.configuration_crc);
    assert_int_not_equal(again.backup_crc, id.backup_crc);
    again = restore_id_of(1, &config, &reader.header, &trailer);
    assert_int_not_equal(again.backup_crc, id.backup_crc);
}

static void restore_id_covers_host_names_as_typed(void **)
{
    const struct backup_trailer trailer = {};
    struct config config = three_nodes();
    strcpy(config.nodes[1].host, "pod-2");
    config.nodes[1].port = config.nodes[1].address.port;
    const uint32_t first = restore_id_of(1, &config, &source, &trailer).configuration_crc;
    config.nodes[1].address = (struct nic_address){}; /* The name is not found. */
    assert_int_equal(restore_id_of(1, &config, &source, &trailer).configuration_crc, first);
    strcpy(config.nodes[1].host, "pod-4");
    assert_int_not_equal(restore_id_of(1, &config, &source, &trailer).configuration_crc, first);
}

static void store_ids_differ_by_node_and_by_restore(void **state)
{
    (void)state;
    uint64_t stores[4 * 63];
    uint32_t count = 0;
    for (uint64_t number = 1; number <= 4; number++) {
        struct restore_id id = {.number = number};
        for (uint8_t node = 1; node <= NODE_ID_MAX; node++) {
            uint64_t store = restore_id_store(&id, node);
            assert_int_equal(store, restore_id_store(&id, node));
            assert_int_not_equal(store, 0);
            for (uint32_t i = 0; i < count; i++) {
                assert_int_not_equal(stores[i], store);
            }
            stores[count++] = store;
        }
    }
}

/* Write a backup without records, whose state has one position and a session of this name. */
static void write_state(struct fixture *fixture, const char *name, struct session session)
{
    static struct backup_state state; /* Large. */
    const struct positions positions = {.count = 1, .readers = {{.offset = 9, .name = "copy"}}};
    struct backup_header header = {
        .node = 1, .cluster = CLUSTER, .first_offset = 9, .end_offset = 9};
    struct backup_writer writer;
    session.name_bytes = (uint8_t)strlen(name);
    memcpy(session.name, name, session.name_bytes);
    backup_state_begin(&state, &positions, false);
    backup_state_add(&state, &session);
    header.state = backup_kind_of(&state.header);
    backup_choose_format(&header, LEVEL_SERVED);
    begin(&writer, fixture->path, &header);
    backup_put_state(&writer, &state);
    assert_int_equal(end(&writer, fixture), 0);
}

static void backup_names_its_log_and_tells_an_empty_state_from_a_missing_one(void **state)
{
    const struct fixture *fixture = *state;
    for (enum backup_state_kind kind = BACKUP_LACKS_STATE; kind <= BACKUP_EMPTY_STATE; kind++) {
        struct backup_header header = {.node = 1, .cluster = CLUSTER, .state = kind, .log_id = 77};
        struct backup_writer writer;
        struct fault fault;
        backup_choose_format(&header, LEVEL_FIRST);
        begin(&writer, fixture->path, &header);
        assert_int_equal(end(&writer, nullptr), 0);
        (void)read_all(fixture->path, &fault);
        assert_int_equal(fault.code, 0);
        assert_int_equal(reader.header.log_id, 77);
        assert_int_equal(backup_level(&reader.header), LEVEL_SERVED);
        assert_int_equal(backup_kind_of(&reader.state.header), kind);
    }
}

static void state_frees_only_held_locks(void **state)
{
    static const struct {
        const char *name;
        uint32_t epoch;
        uint32_t kept_epoch;
    } rows[] = {{"lock:a", 9, 10},
                {"lock:a", 10, 10},
                {"lease:a", 9, 9},
                {"lock", 9, 9},
                {"lock:a", UINT32_MAX, UINT32_MAX}};
    struct fixture *fixture = *state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct fault fault;
        struct session session = {
            .id = 8192, .owner = 7, .next_sequence = 4, .epoch = rows[i].epoch};
        uint32_t at = 0;
        write_state(fixture, rows[i].name, session);
        (void)read_all(fixture->path, &fault);
        assert_int_equal(fault.code, 0);
        assert_true(backup_state_next(&reader.state, &at, &session));
        assert_int_equal(session.epoch, rows[i].kept_epoch);
        assert_int_equal(session.next_sequence, 4);
        assert_int_not_equal(session.owner, 7);
        assert_false(backup_state_next(&reader.state, &at, &session));
    }
}

static void state_beyond_the_last_record_is_damage(void **state)
{
    struct fixture *fixture = *state;
    for (uint32_t count = 3; count <= 4; count++) {
        struct fault fault;
        write_state(fixture, "orders",
                    (struct session){.next_sequence = 5,
                                     .epoch = 1,
                                     .run_count = 1,
                                     .runs = {{.offset = 6, .count = count}}});
        (void)read_all(fixture->path, &fault);
        assert_int_equal(fault.code, count == 3 ? 0 : FAULT_FAILED);
    }
}

static void every_changed_byte_of_a_state_is_detected(void **state)
{
    struct fixture *fixture = *state;
    write_state(fixture, "orders", (struct session){.next_sequence = 1, .epoch = 1});
    for (uint32_t at = sizeof(struct backup_header); at < fixture->count; at++) {
        struct fault fault;
        fixture->bytes[at] ^= 1;
        write_bytes(fixture, fixture->bytes, fixture->count);
        fixture->bytes[at] ^= 1;
        (void)read_all(fixture->path, &fault);
        assert_true(damage_position(&fault) <= fixture->count);
    }
}

static void restore_id_depends_on_the_state(void **state)
{
    static const struct config config;
    struct fixture *fixture = *state;
    struct restore_id ids[2];
    for (uint32_t i = 0; i < 2; i++) {
        struct fault fault;
        write_state(fixture, "orders", (struct session){.next_sequence = 1 + i, .epoch = 1});
        (void)read_all(fixture->path, &fault);
        ids[i] = restore_id_of(1, &config, &reader.header, &reader.trailer);
    }
    assert_int_not_equal(ids[0].backup_crc, ids[1].backup_crc);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(backup_is_read_as_it_was_written, set_up, tear_down),
        cmocka_unit_test_setup_teardown(every_flipped_bit_is_detected, set_up, tear_down),
        cmocka_unit_test_setup_teardown(truncated_file_is_refused_at_its_end, set_up, tear_down),
        cmocka_unit_test_setup_teardown(bytes_after_the_trailer_are_refused, set_up, tear_down),
        cmocka_unit_test_setup_teardown(other_file_is_refused_as_no_backup, set_up, tear_down),
        cmocka_unit_test_setup_teardown(other_version_is_no_damage, set_up, tear_down),
        cmocka_unit_test_setup_teardown(impossible_batch_is_damage, set_up, tear_down),
        cmocka_unit_test_setup_teardown(impossible_header_is_refused_despite_a_good_checksum,
                                        set_up, tear_down),
        cmocka_unit_test(failed_write_is_reported_at_the_end),
        cmocka_unit_test_setup_teardown(restore_id_is_parsed_from_its_text_alone, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(restore_id_depends_on_what_machines_must_agree_on, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(
            backup_names_its_log_and_tells_an_empty_state_from_a_missing_one, set_up, tear_down),
        cmocka_unit_test_setup_teardown(state_frees_only_held_locks, set_up, tear_down),
        cmocka_unit_test_setup_teardown(state_beyond_the_last_record_is_damage, set_up, tear_down),
        cmocka_unit_test_setup_teardown(every_changed_byte_of_a_state_is_detected, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(restore_id_depends_on_the_state, set_up, tear_down),
        cmocka_unit_test(restore_id_covers_host_names_as_typed),
        cmocka_unit_test(store_ids_differ_by_node_and_by_restore),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
