/*
 * terms.c - list a document's terms, and look them up.
 *
 * Terms are counted in a hash table, so that each word is stemmed only once. A
 * term's place there follows from its top bits, which leaves the table nearly
 * sorted.
 */
#include "storage/query/terms.h"

#include "base/err.h"

enum {
    SLOTS_LEAST = 8,
    FIRST_SLOTS_MAX = 4096,
    WEIGHT_MAX = 1000000,
    STEM_WEIGHT_SHARE = 5,
};

static_assert(SCHEMA_FIELDS_MAX <= 1 << (TERMS_LOW_BITS - TERMS_COUNT_BITS),
              "a field's number fits an entry");

struct term_slot {
    uint64_t entry; /* without its count */
    uint64_t stem;  /* a word's stem, likewise; 0: none */
    uint32_t count; /* 0: the slot is free */
};

struct lister {
    struct terms *terms;
    struct words *words;
    const struct schema *schema;
    const struct hash_key *key;
    const struct terms_choice *choice;
    struct term_slot *slots;
    size_t size, used;
};

uint64_t
terms_hash(const struct hash_key *key, uint32_t kind, struct bytes text)
{
    return terms_hash_of(hash_mix(kind, hash_bytes(key, text)));
}

static uint32_t
field_of(uint64_t entry)
{
    return (uint16_t)entry >> TERMS_COUNT_BITS;
}

static uint32_t
weight_of(const struct schema_field *field, bool is_stem)
{
    double weight = field->weight / (is_stem ? STEM_WEIGHT_SHARE : 1);

    if (weight > WEIGHT_MAX) return WEIGHT_MAX;
    return weight > 1 ? (uint32_t)weight : 1;
}

/* ---- listing ---- */

static struct term_slot *
slot_for(const struct lister *lister, uint64_t entry)
{
    size_t at = (entry >> 32) * lister->size >> 32;

    while (lister->slots[at].count > 0 && lister->slots[at].entry != entry)
        if (++at == lister->size) at = 0;
    return &lister->slots[at];
}

static bool
resize(struct lister *lister, size_t size)
{
    const struct term_slot *old = lister->slots;
    struct buf table = {0};
    size_t old_size = lister->size, bytes = size * sizeof(*old);

    if (old == NULL) {
        table = lister->terms->table;
        lister->terms->table = (struct buf){0};
    }
    if (buf_reserve(&table, bytes) != ERR_OK) {
        buf_deinit(&table);
        lister->words->has_failed = true;
        return false;
    }
    lister->slots = memset(table.data, 0, bytes);
    lister->size = size;
    for (size_t i = 0; old != NULL && i < old_size; i++)
        if (old[i].count > 0) *slot_for(lister, old[i].entry) = old[i];
    buf_deinit(&lister->terms->table);
    lister->terms->table = table;
    return true;
}

/* Return the entry's slot, or NULL if it is not wanted. */
static struct term_slot *
count_entry(struct lister *lister, uint64_t entry)
{
    const struct terms_choice *choice = lister->choice;
    struct term_slot *slot;

    if (choice != NULL && !choice->wants_all &&
        terms_find(choice->wanted, terms_hash_of(entry)).count == 0)
        return NULL;
    if (2 * lister->used >= lister->size && !resize(lister, 2 * lister->size))
        return NULL;
    slot = slot_for(lister, entry);
    slot->entry = entry;
    lister->used += slot->count++ == 0;
    return slot;
}

static uint64_t
entry_of(const struct lister *lister, uint32_t kind, struct bytes text,
         uint32_t field)
{
    return terms_hash(lister->key, kind, text) | field << TERMS_COUNT_BITS;
}

static uint64_t
stem_entry(const struct lister *lister, struct bytes word, uint32_t field)
{
    struct bytes stem;

    if (schema_has_flag(&lister->schema->fields[field], SCHEMA_NOSTEM) ||
        (lister->choice != NULL &&
         !lister->choice->stems[(uint8_t)word.data[0]]))
        return 0;
    stem = words_stem(lister->words, word);
    if (bytes_equal(stem, word)) return 0;
    return entry_of(
        lister, word.size < TERMS_STEMMED_BYTES ? TERMS_SHORT_STEM : TERMS_STEM,
        stem, field);
}

static void
list_word(struct lister *lister, struct bytes word, uint32_t field)
{
    struct term_slot *slot =
        count_entry(lister, entry_of(lister, TERMS_WORD, word, field));
    uint64_t stem = slot != NULL && slot->count > 1
                        ? slot->stem
                        : stem_entry(lister, word, field);

    if (slot != NULL) slot->stem = stem;
    if (stem != 0) (void)count_entry(lister, stem);
}

/* Return the number of words. */
static uint64_t
list_field(struct lister *lister, uint32_t field, struct bytes value)
{
    const struct schema *schema = lister->schema;
    const struct schema_field *about = &schema->fields[field];
    struct bytes text, term;
    uint64_t count = 0;

    while (words_next_text(schema, &value, &text)) {
        if (about->type == SCHEMA_TAG) {
            while (words_next_tag(lister->words, about, &text, &term))
                (void)count_entry(
                    lister, entry_of(lister, TERMS_TAG + field, term, field));
        } else {
            for (; words_next(lister->words, schema, &text, &term); count++)
                list_word(lister, term, field);
        }
    }
    return count;
}

/* Insert an entry into the sorted ones. It moves past only a few. */
static bool
insert(struct buf *sorted, uint64_t entry)
{
    size_t at = sorted->used / sizeof(entry);
    uint64_t *entries;

    if (buf_add(sorted, &entry, sizeof(entry)) != ERR_OK) return false;
    entries = (void *)sorted->data;
    for (; at > 0 && entries[at - 1] > entry; at--)
        entries[at] = entries[at - 1];
    entries[at] = entry;
    return true;
}

static void
write_entries(const struct lister *lister)
{
    struct buf *out = &lister->terms->entries;

    out->used = 0;
    for (size_t i = 0; i < lister->size; i++) {
        const struct term_slot *slot = &lister->slots[i];

        for (uint32_t left = slot->count, count; left > 0; left -= count) {
            count = (left - 1) % TERMS_COUNT_MAX + 1;
            if (!insert(out, slot->entry | count))
                lister->words->has_failed = true;
        }
    }
    lister->terms->list = (struct term_list){
        (const void *)out->data, (uint32_t)(out->used / sizeof(uint64_t))};
}

static bool
is_chosen(const struct lister *lister, uint32_t field)
{
    return terms_has_field(&lister->schema->fields[field]) &&
           (lister->choice == NULL || lister->choice->fields[field]);
}

void
terms_read(struct terms *terms, struct words *words,
           const struct schema *schema, const struct bytes *values,
           const struct hash_key *key, const struct terms_choice *choice)
{
    struct lister lister = {terms, words, schema, key, choice, NULL, 0, 0};
    uint64_t length = 0, bytes = 0;

    terms->list.count = terms->length = 0;
    for (uint32_t i = 0; choice == NULL && i < schema->field_count; i++)
        if (is_chosen(&lister, i)) bytes += values[i].size;
    if (!resize(&lister, min_u64(SLOTS_LEAST + bytes / 2, FIRST_SLOTS_MAX)))
        return;
    for (uint32_t i = 0; i < schema->field_count; i++)
        if (is_chosen(&lister, i))
            length += list_field(&lister, i, values[i]) *
                      weight_of(&schema->fields[i], false);
    terms->length = (uint32_t)min_u64(length, UINT32_MAX);
    write_entries(&lister);
}

void
terms_deinit(struct terms *terms)
{
    buf_deinit(&terms->entries);
    buf_deinit(&terms->table);
    *terms = (struct terms){0};
}

/* ---- looking up ---- */

/* Hashes are spread evenly, here from `least` up. */
static uint32_t
likely_place(uint32_t count, uint64_t least, uint64_t hash)
{
    return (uint32_t)(((hash - least) >> 32) * count / ((~least >> 32) + 1));
}

/* Searching outwards from the likely place reads far fewer cache lines than
 * halving the list would. */
static void
skip_below(struct term_list *list, uint64_t hash)
{
    const uint64_t *entries = list->entries;
    uint32_t low, high, step = 1;

    if (list->count == 0 || entries[0] >= hash) return;
    low = high = likely_place(list->count, entries[0], hash);
    for (; entries[low] >= hash; step *= 2) {
        high = low;
        low -= (uint32_t)min_u64(step, low);
    }
    for (; high < list->count && entries[high] < hash; step *= 2) {
        low = high;
        high = (uint32_t)min_u64((uint64_t)high + step, list->count);
    }
    while (high - low > 1) {
        uint32_t middle = low + (high - low) / 2;

        *(entries[middle] < hash ? &low : &high) = middle;
    }
    terms_skip(list, high);
}

struct term_list
terms_find(struct term_list list, uint64_t hash)
{
    uint32_t count = 0;

    skip_below(&list, hash);
    while (count < list.count && terms_hash_of(list.entries[count]) == hash)
        count++;
    list.count = count;
    return list;
}

bool
terms_align(struct term_list *one, struct term_list *other)
{
    while (one->count > 0 && other->count > 0) {
        uint64_t a = terms_hash_of(*one->entries);
        uint64_t b = terms_hash_of(*other->entries);

        if (a == b) return true;
        skip_below(a < b ? one : other, max_u64(a, b));
    }
    return false;
}

bool
terms_are_in(struct term_list found, uint32_t field)
{
    for (uint32_t i = 0; i < found.count; i++)
        if (field == TERMS_ANY_TEXT || field_of(found.entries[i]) == field)
            return true;
    return false;
}

double
terms_frequency(const struct schema *schema, struct term_list found,
                bool is_stem)
{
    uint64_t sum = 0;

    for (uint32_t i = 0; i < found.count; i++) {
        const struct schema_field *field =
            &schema->fields[field_of(found.entries[i])];

        if (field->type == SCHEMA_TAG || (schema->options & SCHEMA_NOFREQS))
            return 1;
        sum += (found.entries[i] & TERMS_COUNT_MAX) * weight_of(field, is_stem);
    }
    return (double)sum;
}

int
terms_compare(const void *one, const void *other)
{
    uint64_t a = *(const uint64_t *)one, b = *(const uint64_t *)other;

    return (a > b) - (a < b);
}
