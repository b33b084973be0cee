/* read_table.c: see read_table.h. */
#include "engine/replica/requests/read_table.h"

uint64_t read_table_memory_bytes(void)
{
    return ACTIVE_READS_MAX * (sizeof(struct active_read) + sizeof(struct active_read *)) +
           PAGE_BYTES;
}

void read_table_init(struct read_table *table, struct mem *mem)
{
    *table = (struct read_table){0};
    table->reads = mem_alloc(mem, "active reads", ACTIVE_READS_MAX, sizeof(struct active_read), 64);
    table->buckets =
        mem_alloc(mem, "read buckets", ACTIVE_READS_MAX, sizeof(struct active_read *), 64);
    for (uint32_t i = 0; i < READ_QUEUE_COUNT; i++) {
        TAILQ_INIT(&table->queues[i]);
    }
    TAILQ_INIT(&table->single_timers);
    TAILQ_INIT(&table->stream_timers);
}

static struct active_read **bucket_of(const struct read_table *table, uint64_t hash)
{
    return &table->buckets[hash % ACTIVE_READS_MAX];
}

struct active_read *read_table_find(const struct read_table *table, const struct active_read *key)
{
    for (struct active_read *read = *bucket_of(table, key->hash); read != nullptr;
         read = read->next) {
        if (read->kind == key->kind && read->client.incarnation == key->client.incarnation &&
            nic_address_equal(read->client.address, key->client.address) &&
            (key->kind == READ_STREAM || read->client.token == key->client.token)) {
            return read;
        }
    }
    return nullptr;
}

static struct read_list *timers_of(struct read_table *table, const struct active_read *read)
{
    return read->kind == READ_SINGLE ? &table->single_timers : &table->stream_timers;
}

static void stop_timer(struct read_table *table, struct active_read *read)
{
    if (read->expires_ns != UINT64_MAX) {
        TAILQ_REMOVE(timers_of(table, read), read, in_timers);
        read->expires_ns = UINT64_MAX;
    }
}

void read_table_renew(struct read_table *table, struct active_read *read, uint64_t now_ns)
{
    stop_timer(table, read);
    read->expires_ns = now_ns + (read->kind == READ_SINGLE ? READ_HOLD_NS : READ_STREAM_SILENCE_NS);
    TAILQ_INSERT_TAIL(timers_of(table, read), read, in_timers);
}

static void enqueue(struct read_table *table, struct active_read *read, enum read_queue queue)
{
    read->queue = queue;
    TAILQ_INSERT_TAIL(&table->queues[queue], read, in_queue);
    table->queue_counts[queue]++;
}

static void dequeue(struct read_table *table, struct active_read *read)
{
    TAILQ_REMOVE(&table->queues[read->queue], read, in_queue);
    table->queue_counts[read->queue]--;
}

void read_table_move(struct read_table *table, struct active_read *read, enum read_queue queue)
{
    dequeue(table, read);
    enqueue(table, read, queue);
}

struct active_read *
read_table_add(struct read_table *table, const struct active_read *read, uint64_t now_ns)
{
    bool is_single = read->kind == READ_SINGLE;
    if (table->count == ACTIVE_READS_MAX ||
        (is_single && table->single_count == SINGLE_READS_MAX)) {
        return nullptr;
    }
    struct active_read *added = table->free;
    if (added != nullptr) {
        table->free = added->next;
    } else {
        added = &table->reads[table->touched_count++];
    }
    table->count++;
    table->single_count += is_single;
    *added = *read;
    added->next = *bucket_of(table, read->hash);
    *bucket_of(table, read->hash) = added;
    enqueue(table, added, READ_QUEUE_CLIENT);
    added->expires_ns = UINT64_MAX;
    read_table_renew(table, added, now_ns);
    return added;
}

void read_table_remove(struct read_table *table, struct active_read *read)
{
    ASSERT(read->cursor.awaited == nullptr);
    struct active_read **link = bucket_of(table, read->hash);
    while (*link != read) {
        link = &(*link)->next;
    }
    *link = read->next;
    dequeue(table, read);
    stop_timer(table, read);
    table->count--;
    table->single_count -= read->kind == READ_SINGLE;
    read->next = table->free;
    table->free = read;
}

static struct active_read *next_to_expire(const struct read_table *table)
{
    struct active_read *single = TAILQ_FIRST(&table->single_timers);
    struct active_read *stream = TAILQ_FIRST(&table->stream_timers);
    return single == nullptr || (stream != nullptr && stream->expires_ns < single->expires_ns)
               ? stream
               : single;
}

uint64_t read_table_deadline_ns(const struct read_table *table)
{
    const struct active_read *read = next_to_expire(table);
    return read == nullptr ? UINT64_MAX : read->expires_ns;
}

struct active_read *read_table_expired(struct read_table *table, uint64_t now_ns)
{
    struct active_read *read = next_to_expire(table);
    if (read == nullptr || now_ns < read->expires_ns) {
        return nullptr;
    }
    stop_timer(table, read);
    return read;
}
