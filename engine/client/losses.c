/* losses.c: see losses.h.
 *
 * The entries lie in an array in the order of their marks. Each is in a chain for the hash of its
 * block of tags, and in one for that of its caller. A removed entry keeps its place until the array
 * is full. The others then move to a new table, which has room for as many again.
 */
#include "engine/client/losses.h"

#include "engine/base/mem.h"
#include "engine/base/min_max.h"

#include <string.h>

constexpr uint32_t ENTRIES_MIN = 256;
constexpr uint32_t BLOCK_TAGS = 64;

/* An entry of this kind is no loss, but shows that its caller has got the summary. */
constexpr enum thole_loss_kind RECEIPT = THOLE_LOSS_PENDING;

constexpr char SUMMARY_TEXT[] =
    "so many appends have failed unnoticed that the client no longer knows their callers";

struct loss_entry {
    struct thole_loss loss; /* Its count is 0 once it is removed. */
    uint64_t tags;          /* A bit for each of its tags, which share a block with loss.tag. */
    const char *text;       /* Adjacent entries share equal texts. */
    struct loss_entry *next_of_tag;
    struct loss_entry *next_of_caller;
    enum loss_origin origin;
};

struct loss_table {
    struct mem mem; /* It contains the table. */
    struct loss_entry *entries;
    struct loss_entry **by_tag;
    struct loss_entry **by_caller;
    char *texts; /* It has room for the longest text in each entry, but few pages are touched. */
    uint64_t text_bytes;
    uint32_t entries_max; /* A power of two. */
    uint32_t entry_count;
    uint32_t live_count;
    uint32_t shared_first;         /* No entry before this one counts for every caller. */
    uint32_t shared_unknown_count; /* Of the entries that do, those with has_unknown, ... */
    uint64_t shared_count;         /* ... and their appends of the kind THOLE_LOSS_APPEND. */
};

static uint32_t slot_of(const struct loss_table *table, uint64_t key)
{
    return (uint32_t)((key * 0x9e3779b97f4a7c15u) >> (64 - __builtin_ctz(table->entries_max)));
}

static struct loss_entry **chain_of_tag(const struct loss_table *table, uint64_t tag)
{
    return &table->by_tag[slot_of(table, tag / BLOCK_TAGS)];
}

static uint64_t bit_of(uint64_t tag)
{
    return 1ull << tag % BLOCK_TAGS;
}

static bool has_tag(const struct loss_entry *entry, uint64_t tag)
{
    return entry->loss.count != 0 && entry->loss.tag / BLOCK_TAGS == tag / BLOCK_TAGS &&
           (entry->tags & bit_of(tag)) != 0;
}

static bool is_shared(const struct losses *losses, const struct loss_entry *entry)
{
    return entry->loss.mark > losses->shared_mark;
}

static uint64_t append_count(const struct thole_loss *loss)
{
    return loss->kind == THOLE_LOSS_APPEND ? loss->count : 0;
}

static void unshare(struct loss_table *table, const struct loss_entry *entry)
{
    table->shared_count -= append_count(&entry->loss);
    table->shared_unknown_count -= entry->loss.has_unknown;
}

static void remove_entry(struct losses *losses, struct loss_entry *entry)
{
    if (is_shared(losses, entry)) {
        unshare(losses->table, entry);
    }
    entry->loss.count = 0;
    losses->table->live_count--;
}

/* The next entry of this caller from `link` on. The removed ones on the way leave the chain. */
static struct loss_entry *next_own(struct loss_entry **link, uint64_t caller)
{
    while (*link != nullptr && ((*link)->loss.count == 0 || (*link)->loss.caller != caller)) {
        if ((*link)->loss.count == 0) {
            *link = (*link)->next_of_caller;
        } else {
            link = &(*link)->next_of_caller;
        }
    }
    return *link;
}

static struct loss_entry *newest_own(struct loss_table *table, uint64_t caller)
{
    return next_own(&table->by_caller[slot_of(table, caller)], caller);
}

/* ---- Memory ---- */

static struct loss_table *open_table(uint32_t entries_max)
{
    const uint64_t entry_bytes =
        sizeof(struct loss_entry) + 2 * sizeof(struct loss_entry *) + THOLE_ERROR_BYTES;
    struct mem mem;
    if (mem_open_untouched(&mem, PAGE_BYTES + entries_max * entry_bytes) != 0) {
        return nullptr;
    }
    static_assert(sizeof(struct loss_table) <= PAGE_BYTES / 2, "the rest is for alignment");
    struct loss_table *table = mem_alloc(&mem, "table of losses", 1, sizeof *table, 64);
    table->entries = mem_alloc(&mem, "losses", entries_max, sizeof *table->entries, 64);
    table->by_tag = mem_alloc(&mem, "tags", entries_max, sizeof(struct loss_entry *), 64);
    table->by_caller = mem_alloc(&mem, "callers", entries_max, sizeof(struct loss_entry *), 64);
    table->texts = mem_alloc(&mem, "texts", entries_max, THOLE_ERROR_BYTES, 64);
    table->entries_max = entries_max;
    table->mem = mem;
    return table;
}

static void close_table(struct loss_table *table)
{
    if (table != nullptr) {
        struct mem mem = table->mem;
        mem_close(&mem);
    }
}

void losses_fini(struct losses *losses)
{
    close_table(losses->table);
    losses->table = nullptr;
}

static void shrink(struct losses *losses)
{
    if (losses->table->live_count == 0 && losses->table->entries_max > ENTRIES_MIN) {
        losses_fini(losses);
    }
}

static const char *copy_text(struct loss_table *table, const char *text)
{
    if (table->entry_count > 0 && strcmp(table->entries[table->entry_count - 1].text, text) == 0) {
        return table->entries[table->entry_count - 1].text;
    }
    const size_t bytes = strnlen(text, THOLE_ERROR_BYTES - 1);
    char *copy = memcpy(table->texts + table->text_bytes, text, bytes);
    table->text_bytes += bytes + 1;
    return copy;
}

static void insert(struct losses *losses, const struct loss_entry *given)
{
    struct loss_table *table = losses->table;
    ASSERT(table->entry_count < table->entries_max);
    struct loss_entry *entry = &table->entries[table->entry_count];
    struct loss_entry **of_tag = chain_of_tag(table, given->loss.tag);
    struct loss_entry **of_caller = &table->by_caller[slot_of(table, given->loss.caller)];
    *entry = *given;
    entry->text = copy_text(table, given->text);
    entry->next_of_caller = *of_caller;
    *of_caller = entry;
    if (entry->tags != 0) {
        entry->next_of_tag = *of_tag;
        *of_tag = entry;
    }
    table->entry_count++;
    table->live_count++;
    if (is_shared(losses, entry)) {
        table->shared_count += append_count(&entry->loss);
        table->shared_unknown_count += entry->loss.has_unknown;
    } else {
        table->shared_first = table->entry_count;
    }
}

static bool
may_merge(const struct losses *losses, const struct loss_entry *a, const struct loss_entry *b)
{
    return a->loss.kind == b->loss.kind && a->loss.kind != RECEIPT &&
           is_shared(losses, a) == is_shared(losses, b) &&
           (a->origin == LOSS_PRESUMED) == (b->origin == LOSS_PRESUMED);
}

/* Merge each entry into the next one of its caller. The result has the later mark, so no release
 * removes a loss that came after its mark. */
static void merge(struct losses *losses)
{
    struct loss_table *table = losses->table;
    for (uint32_t i = 0; i < table->entry_count; i++) {
        struct loss_entry *entry = &table->entries[i];
        struct loss_entry *older =
            entry->loss.count == 0 ? nullptr : next_own(&entry->next_of_caller, entry->loss.caller);
        if (older == nullptr || !may_merge(losses, entry, older)) {
            continue;
        }
        const struct thole_loss newer = entry->loss;
        entry->loss = older->loss;
        entry->loss.mark = newer.mark;
        entry->loss.count += newer.count;
        entry->loss.has_unknown |= newer.has_unknown;
        entry->text = older->text;
        entry->tags = 0;
        table->shared_unknown_count -=
            is_shared(losses, entry) && newer.has_unknown && older->loss.has_unknown;
        older->loss.count = 0;
        table->live_count--;
    }
}

static void summarize(struct losses *losses, const struct thole_loss *loss)
{
    struct thole_loss *summary = &losses->summary;
    if (loss->count == 0 || loss->kind == RECEIPT) {
        return;
    }
    if (summary->mark == 0) {
        *summary = *loss;
        summary->kind = THOLE_LOSS_APPEND;
        summary->count = 0;
    }
    summary->count += loss->count;
    summary->has_unknown |= loss->has_unknown;
    summary->mark = max_u64(loss->mark, summary->mark);
    summary->caller = min_u64(loss->caller, summary->caller);
    losses->summary_last = max_u64(loss->caller, losses->summary_last);
}

/* Returns false if there is no memory. */
static bool make_room(struct losses *losses)
{
    struct loss_table *old = losses->table;
    if (old != nullptr && old->entry_count < old->entries_max) {
        return true;
    }
    /* A new table needs much free room, or each loss would move all others. */
    const uint32_t kept_max = LOSS_ENTRIES_MAX / 4 * 3;
    if (old != nullptr && old->live_count > kept_max) {
        merge(losses);
    }
    if (old != nullptr && old->live_count > kept_max) {
        for (uint32_t i = 0; i < old->entry_count; i++) {
            summarize(losses, &old->entries[i].loss);
        }
        losses_fini(losses);
        old = nullptr;
    }
    uint32_t entries_max = ENTRIES_MIN;
    while (old != nullptr && entries_max / 2 < old->live_count && entries_max < LOSS_ENTRIES_MAX) {
        entries_max *= 2;
    }
    struct loss_table *table = open_table(entries_max);
    if (table == nullptr) {
        return false;
    }
    losses->table = table;
    for (uint32_t i = 0; old != nullptr && i < old->entry_count; i++) {
        if (old->entries[i].loss.count != 0) {
            insert(losses, &old->entries[i]);
        }
    }
    close_table(old);
    return true;
}

/* ---- Changes ---- */

static bool has_loss(const struct loss_table *table, const struct thole_loss *loss)
{
    const struct loss_entry *entry = *chain_of_tag(table, loss->tag);
    while (entry != nullptr && !(has_tag(entry, loss->tag) && entry->loss.caller == loss->caller)) {
        entry = entry->next_of_tag;
    }
    return entry != nullptr;
}

/* Add the loss to the newest entry of its caller, if only their tags differ. No verdict may have
 * covered that entry, because its release would remove the new loss too. */
static bool join(struct losses *losses, const struct loss_entry *added)
{
    const struct thole_loss *loss = &added->loss;
    struct loss_entry *entry = newest_own(losses->table, loss->caller);
    if (entry == nullptr || entry->tags == 0 || entry->tags >= added->tags ||
        entry->loss.tag / BLOCK_TAGS != loss->tag / BLOCK_TAGS ||
        entry->loss.mark <= losses->found_mark || !is_shared(losses, entry) ||
        entry->origin != added->origin || entry->loss.sequence != loss->sequence ||
        entry->loss.detail != loss->detail || entry->loss.outcome != loss->outcome ||
        entry->loss.reason != loss->reason || entry->loss.code != loss->code ||
        strcmp(entry->text, added->text) != 0) {
        return false;
    }
    entry->tags |= added->tags;
    entry->loss.count++;
    losses->table->shared_count++;
    return true;
}

void losses_add(struct losses *losses,
                const struct thole_loss *loss,
                const char *text,
                enum loss_origin origin)
{
    const bool is_append = loss->kind == THOLE_LOSS_APPEND;
    ASSERT(is_append ? loss->count == 1 : loss->count > 0);
    struct loss_entry entry = {
        .loss = *loss, .tags = is_append ? bit_of(loss->tag) : 0, .text = text, .origin = origin};
    if (is_append && losses->table != nullptr &&
        (has_loss(losses->table, loss) || join(losses, &entry))) {
        return;
    }
    entry.loss.mark = ++losses->mark;
    entry.loss.has_unknown = loss->outcome == THOLE_UNKNOWN;
    if (make_room(losses)) {
        insert(losses, &entry);
    } else {
        summarize(losses, &entry.loss);
    }
}

static void remove_tag(struct losses *losses, struct loss_entry *entry, uint64_t tag)
{
    entry->tags &= ~bit_of(tag);
    if (entry->tags == 0) {
        remove_entry(losses, entry);
        return;
    }
    entry->loss.tag = tag - tag % BLOCK_TAGS + (uint64_t)__builtin_ctzll(entry->tags);
    entry->loss.count--;
    losses->table->shared_count -= is_shared(losses, entry);
}

void losses_notice(struct losses *losses, uint64_t tag, bool only_of_library)
{
    if (losses->table == nullptr) {
        return;
    }
    for (struct loss_entry *entry = *chain_of_tag(losses->table, tag); entry != nullptr;
         entry = entry->next_of_tag) {
        if (has_tag(entry, tag) && (entry->origin == LOSS_OF_LIBRARY || !only_of_library)) {
            remove_tag(losses, entry, tag);
        }
    }
    shrink(losses);
}

void losses_decide(struct losses *losses, bool keeps)
{
    for (uint32_t i = 0; losses->table != nullptr && i < losses->table->entry_count; i++) {
        struct loss_entry *entry = &losses->table->entries[i];
        if (entry->loss.count != 0 && entry->origin == LOSS_PRESUMED) {
            entry->origin = LOSS_OF_LIBRARY;
            if (!keeps) {
                remove_entry(losses, entry);
            }
        }
    }
}

/* Whether the summary may stand for a loss of this caller, who has not got it yet. */
static bool owes_summary(const struct losses *losses, uint64_t caller)
{
    if (losses->summary.mark == 0 || caller == 0 || caller < losses->summary.caller ||
        caller > losses->summary_last) {
        return false;
    }
    struct loss_entry *entry =
        losses->table == nullptr ? nullptr : newest_own(losses->table, caller);
    while (entry != nullptr && entry->loss.kind != RECEIPT) {
        entry = next_own(&entry->next_of_caller, caller);
    }
    return entry == nullptr || entry->loss.mark < losses->summary.mark;
}

/* Let the entries up to this mark count only for their own callers. */
static void unshare_up_to(struct losses *losses, uint64_t mark)
{
    struct loss_table *table = losses->table;
    while (table != nullptr && table->shared_first < table->entry_count &&
           table->entries[table->shared_first].loss.mark <= mark) {
        struct loss_entry *entry = &table->entries[table->shared_first++];
        if (entry->loss.count != 0 && entry->loss.caller == 0) {
            remove_entry(losses, entry);
        } else if (entry->loss.count != 0) {
            unshare(table, entry);
        }
    }
    losses->shared_mark = max_u64(min_u64(mark, losses->mark), losses->shared_mark);
}

void losses_release(struct losses *losses, uint64_t caller, uint64_t mark)
{
    unshare_up_to(losses, mark);
    if (losses->table != nullptr) {
        for (struct loss_entry *entry = newest_own(losses->table, caller); entry != nullptr;
             entry = next_own(&entry->next_of_caller, caller)) {
            if (entry->loss.mark <= mark && entry->loss.kind != RECEIPT) {
                remove_entry(losses, entry);
            }
        }
        shrink(losses);
    }
    /* make_room() may add later losses to the summary. */
    if (owes_summary(losses, caller) && make_room(losses) && mark >= losses->summary.mark) {
        const struct thole_loss receipt = {
            .caller = caller, .count = 1, .mark = ++losses->mark, .kind = RECEIPT};
        insert(losses, &(struct loss_entry){.loss = receipt, .text = ""});
    }
}

/* ---- The verdict ---- */

struct verdict {
    const struct thole_loss *first;
    const char *text;
    uint64_t counts[RECEIPT]; /* By kind. */
    bool has_unknown;
};

/* Records that were reported as stored are graver than those that have had a failure. */
static bool precedes(const struct thole_loss *a, const struct thole_loss *b)
{
    static const uint8_t ranks[] = {
        [THOLE_LOSS_EARLY] = 0, [THOLE_LOSS_REPEATS] = 1, [THOLE_LOSS_APPEND] = 2};
    return a->kind != b->kind ? ranks[a->kind] < ranks[b->kind] : a->mark < b->mark;
}

static bool is_loss(const struct loss_entry *entry)
{
    return entry->loss.count != 0 && entry->loss.kind != RECEIPT;
}

/* The verdict has the number of the shared appends already. */
static void
weigh(struct verdict *verdict, const struct losses *losses, const struct loss_entry *entry)
{
    const struct thole_loss *loss = &entry->loss;
    if (!is_loss(entry)) {
        return;
    }
    verdict->counts[loss->kind] +=
        loss->count - (is_shared(losses, entry) ? append_count(loss) : 0);
    verdict->has_unknown |= loss->has_unknown;
    if (verdict->first == nullptr || precedes(loss, verdict->first)) {
        verdict->first = loss;
        verdict->text = entry->text;
    }
}

static void weigh_table(struct verdict *verdict, const struct losses *losses, uint64_t caller)
{
    struct loss_table *table = losses->table;
    verdict->counts[THOLE_LOSS_APPEND] += table->shared_count;
    verdict->has_unknown |= table->shared_unknown_count > 0;
    if (caller == THOLE_ANY_CALLER) {
        for (uint32_t i = 0; i < table->entry_count; i++) {
            weigh(verdict, losses, &table->entries[i]);
        }
        return;
    }
    while (table->shared_first < table->entry_count &&
           !is_loss(&table->entries[table->shared_first])) {
        table->shared_first++;
    }
    if (table->shared_first < table->entry_count &&
        table->entries[table->shared_first].loss.caller != caller) {
        weigh(verdict, losses, &table->entries[table->shared_first]);
    }
    for (struct loss_entry *entry = newest_own(table, caller); entry != nullptr;
         entry = next_own(&entry->next_of_caller, caller)) {
        weigh(verdict, losses, entry);
    }
}

const char *losses_find(struct losses *losses, struct thole_loss *loss)
{
    const uint64_t caller = loss->caller;
    const struct thole_loss *summary = &losses->summary;
    struct verdict verdict = {0};
    losses->found_mark = losses->mark;
    if (summary->mark > (caller == THOLE_ANY_CALLER ? 0 : losses->shared_mark) ||
        owes_summary(losses, caller)) {
        verdict = (struct verdict){
            summary, SUMMARY_TEXT, {[THOLE_LOSS_APPEND] = summary->count}, summary->has_unknown};
    }
    if (losses->table != nullptr) {
        weigh_table(&verdict, losses, caller);
    }
    if (verdict.first != nullptr) {
        *loss = *verdict.first;
        loss->caller = caller;
        loss->count = verdict.counts[loss->kind];
        loss->has_unknown = verdict.has_unknown;
    }
    return verdict.text;
}
