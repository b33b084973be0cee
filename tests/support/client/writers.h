/* writers.h: writers that append to a model of a cluster, and checks of their outcomes. */
#ifndef TESTS_SUPPORT_CLIENT_WRITERS_H
#define TESTS_SUPPORT_CLIENT_WRITERS_H

#include "engine/client/writer/writer.h"
#include "tests/support/requests/session_model.h"

constexpr uint32_t WRITERS_STEP_NS = 100'000;
constexpr uint32_t WRITERS_TIMEOUT_NS = 2'000'000'000;
constexpr uint32_t WRITERS_RECORDS_MAX = 32768;
constexpr uint32_t WRITERS_TEXT_BYTES = 128;
constexpr uint32_t WRITERS_CLIENT_ID = 0x77;

/* A writer, and the outcomes that it has reported. */
struct author {
    struct mem mem;
    struct client *client;
    struct writer *writer;
    uint64_t accepted;
    uint64_t reported;
    uint64_t result_count[WRITER_UNKNOWN + 1];
    struct writer_outcome outcomes[WRITERS_RECORDS_MAX]; /* One for each record, by number. */
};

struct writers {
    struct session_model *model;
    uint64_t now_ns;
    struct author authors[2];
};

struct writers *writers_begin_with(uint64_t seed, struct writer_config config);

struct writers *writers_begin(uint64_t seed);

void writers_end(struct writers *f);

struct writer_config writers_named(void);

/* Write the payload of an author's record. Returns its length. */
uint32_t writers_text(uint32_t author, uint64_t number, uint8_t *text);

/* Append up to `count` records. Returns how many were accepted. */
uint32_t writers_append(struct writers *f, uint32_t number, uint32_t count);

uint32_t writers_append_expecting(struct writers *f, uint32_t count, uint64_t offset);

void writers_step(struct writers *f);

/* Poll until every record has an outcome. */
void writers_finish(struct writers *f);

/* Check that the outcomes match the log, and that the log has the author's records once and in
 * order. */
void writers_check_outcomes(struct writers *f, uint32_t number);

void writers_assert_results(const struct author *author,
                            uint64_t committed,
                            uint64_t rejected,
                            uint64_t unsent,
                            uint64_t unknown);

void writers_add_author(struct writers *f, uint32_t number, struct writer_config config);

#endif
