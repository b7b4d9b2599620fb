#include "sim/swarms/search_model.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#define HASH_SCHEMA                                                            \
    "SCHEMA tag TAG INDEXMISSING n NUMERIC text TEXT v " VECTOR_TYPE
#define VECTOR_TYPE "VECTOR FLAT 6 TYPE FLOAT32 DIM 4 DISTANCE_METRIC L2"
#define MALFORMED_NUMBER "x"

enum {
    NUMBERS = 20,
    FILLERS = 40, /* make a text too long for a row */
    PART_FROM = 10,
    PART_TO = 30,
};

/* Each word is its own stem. */
static const char *const words[] = {"cat", "catalog", "dog", "fish", "bird"};
static const char *const tags[] = {"red", "green", "blue", "grey"};

static uint32_t
roll(struct rng *rng, uint32_t below)
{
    return (uint32_t)rng_below(rng, below);
}

const char *
model_index_name(enum model_index index)
{
    static const char *const names[] = {"hashes", "jsons", "twin", "part"};

    return names[index];
}

const char *
model_index_definition(enum model_index index)
{
    if (index == JSONS)
        return "ON JSON PREFIX 1 doc: SCHEMA $.tag AS tag TAG SEPARATOR , "
               "INDEXMISSING $.n AS n NUMERIC $.text AS text TEXT "
               "$.v AS v " VECTOR_TYPE;
    return index == PART ? "ON HASH PREFIX 2 doc:001 doc:002 " HASH_SCHEMA
                         : "ON HASH PREFIX 1 doc: " HASH_SCHEMA;
}

/* ---- Vectors ---- */

/* A large first element makes a row round the small ones away, and the small
 * ones cause ties. All distances are exact. */
static void
any_vector(struct rng *rng, char text[48])
{
    (void)snprintf(text, 48, "%d,%u,%u,%u", ((int)roll(rng, 3) - 1) * 1000,
                   roll(rng, 4), roll(rng, 4), roll(rng, 12));
}

static uint32_t
parse_vector(const char *text, float elements[DOC_DIMENSIONS])
{
    uint32_t count = 0;

    for (char *end; *text != '\0'; text = end + (*end == ',')) {
        ASSERT(count < DOC_DIMENSIONS);
        elements[count++] = strtof(text, &end);
    }
    return count;
}

static void
print_blob(struct buf *out, const char *text)
{
    float elements[DOC_DIMENSIONS] = {0};
    size_t size = parse_vector(text, elements) * sizeof(float);

    buf_must_printf(out, " \"");
    for (size_t i = 0; i < size; i++)
        buf_must_printf(out, "\\x%02x", ((const uint8_t *)elements)[i]);
    buf_must_printf(out, "\"");
}

static double
squared_distance(const char *one, const char *other)
{
    float a[DOC_DIMENSIONS] = {0}, b[DOC_DIMENSIONS] = {0};
    double sum = 0;

    (void)parse_vector(one, a);
    (void)parse_vector(other, b);
    for (uint32_t i = 0; i < DOC_DIMENSIONS; i++)
        sum += (double)(a[i] - b[i]) * (double)(a[i] - b[i]);
    return sum;
}

/* ---- Matching ---- */

static bool
has_item(const char *list, const char *item, bool is_prefix)
{
    while (*list != '\0') {
        size_t size = strcspn(list, " ,");

        if ((is_prefix || size == strlen(item)) &&
            strncmp(list, item, strlen(item)) == 0)
            return true;
        list += size + (list[size] != '\0');
    }
    return false;
}

static bool
is_indexed(enum model_index index, uint32_t key, const struct doc *doc)
{
    float elements[DOC_DIMENSIONS];

    return doc->type == (index == JSONS ? DOC_JSON : DOC_HASH) &&
           (index != PART || (key >= PART_FROM && key < PART_TO)) &&
           strcmp(doc->n, MALFORMED_NUMBER) != 0 &&
           parse_vector(doc->v, elements) % DOC_DIMENSIONS == 0;
}

static bool
has_term(const struct model_query *query, const struct model_term *term,
         const struct doc *doc)
{
    long number = strtol(doc->n, NULL, 10);

    switch (term->kind) {
    case TERM_TAG: return has_item(doc->tag, term->word, false);
    case TERM_NUMBER:
        return doc->n[0] != '\0' && number >= term->low && number < term->high;
    case TERM_WORD: return has_item(doc->text, term->word, false);
    case TERM_PREFIX: return has_item(doc->text, term->word, true);
    case TERM_NO_TAG: return doc->tag[0] == '\0';
    case TERM_RADIUS:
        return doc->v[0] != '\0' &&
               squared_distance(doc->v, query->v) <= term->high;
    case TERM_ALL: break;
    }
    return true;
}

bool
model_matches(const struct model_query *query, uint32_t key,
              const struct doc *doc)
{
    uint32_t met = 0;

    if (!is_indexed(query->index, key, doc) ||
        (query->order == BY_DISTANCE && doc->v[0] == '\0'))
        return false;
    for (uint32_t i = 0; i < ARRAY_LEN(query->terms); i++) {
        met += has_term(query, &query->terms[i], doc) !=
               query->terms[i].is_negated;
    }
    return met >= (query->is_union ? 1 : ARRAY_LEN(query->terms));
}

double
model_rank(const struct model_query *query, const struct doc *doc)
{
    if (query->order == BY_KEY) return 0;
    if (query->order == BY_DISTANCE) return squared_distance(doc->v, query->v);
    if (doc->n[0] == '\0') return INFINITY;
    return strtod(doc->n, NULL) * (query->order == BY_NUMBER ? 1 : -1);
}

/* ---- Scores ---- */

/* Count the words of a text that equal `word`, or all if that is NULL. */
static uint32_t
count_words(const char *text, const char *word)
{
    uint32_t count = 0;

    for (size_t size; *text != '\0'; text += size + (text[size] != '\0')) {
        size = strcspn(text, " ");
        count += word == NULL ||
                 (size == strlen(word) && strncmp(text, word, size) == 0);
    }
    return count;
}

static uint32_t
frequency_of(enum term_kind kind, const char *word, const struct doc *doc)
{
    if (kind == TERM_ALL) return 1;
    return kind == TERM_TAG ? has_item(doc->tag, word, false)
                            : count_words(doc->text, word);
}

static double
score_term(const struct model_query *query, const struct model_term *term,
           const struct doc *docs, uint32_t count, const struct doc *doc)
{
    double all = 0, with = 0, length = 0, frequency, rarity;
    const char *word = term->word;

    if (term->is_negated || !has_term(query, term, doc) ||
        term->kind == TERM_NUMBER || term->kind > TERM_PREFIX)
        return 0;
    /* A prefix scores the first word that fits. Only "cat" fits another. */
    if (term->kind == TERM_PREFIX && count_words(doc->text, word) == 0)
        word = "catalog";
    for (uint32_t key = 0; key < count; key++) {
        if (!is_indexed(query->index, key, &docs[key])) continue;
        all++;
        length += count_words(docs[key].text, NULL);
        with += frequency_of(term->kind, word, &docs[key]) > 0;
    }
    if (length == 0) return 0;
    frequency = frequency_of(term->kind, word, doc);
    rarity =
        term->kind == TERM_ALL ? 1 : log(1 + (all - with + 0.5) / (with + 0.5));
    return rarity * 2.2 * frequency /
           (frequency +
            1.2 * (0.25 + 0.75 * count_words(doc->text, NULL) * all / length));
}

double
model_score(const struct model_query *query, const struct doc *docs,
            uint32_t count, uint32_t key)
{
    double sum = score_term(query, &query->terms[0], docs, count, &docs[key]);

    if (query->terms[1].kind == TERM_ALL) return sum;
    return sum + score_term(query, &query->terms[1], docs, count, &docs[key]);
}

/* ---- Writes ---- */

static struct doc
any_values(struct rng *rng)
{
    struct doc doc = {0};
    int used = 0;

    used = sprintf(doc.tag, "%s", tags[roll(rng, ARRAY_LEN(tags))]);
    if (roll(rng, 3) == 0)
        (void)sprintf(doc.tag + used, ",%s", tags[roll(rng, ARRAY_LEN(tags))]);
    (void)sprintf(doc.n, "%u", roll(rng, NUMBERS));
    if (roll(rng, 30) == 0) (void)sprintf(doc.n, MALFORMED_NUMBER);
    used = sprintf(doc.text, "%s ", words[roll(rng, ARRAY_LEN(words))]);
    for (uint32_t i = roll(rng, 3) == 0 ? FILLERS : 0; i > 0; i--)
        used += sprintf(doc.text + used, "filler ");
    (void)sprintf(doc.text + used, "%s", words[roll(rng, ARRAY_LEN(words))]);
    any_vector(rng, doc.v);
    if (roll(rng, 30) == 0) (void)sprintf(doc.v, "1,2");
    return doc;
}

static bool
is_whole(enum write_kind kind)
{
    return kind <= WRITE_JSON;
}

struct model_write
model_any_write(struct rng *rng, int64_t wall_ms)
{
    struct model_write write = {.values = any_values(rng)};

    write.kind = roll(rng, roll(rng, 3) ? WRITE_DROP_PART : WRITE_STRING);
    write.at_ms = wall_ms + 1 + roll(rng, roll(rng, 4) ? 3000 : 60000);
    if (!is_whole(write.kind)) return write;
    write.values.type = write.kind == WRITE_JSON ? DOC_JSON : DOC_HASH;
    if (roll(rng, 8) == 0) write.values.tag[0] = '\0';
    if (roll(rng, 8) == 0) write.values.v[0] = '\0';
    if (roll(rng, 8) == 0) write.values.expire_ms = write.at_ms;
    return write;
}

static void
print_pad(struct buf *out, uint32_t bytes, struct rng *rng)
{
    for (uint32_t i = 0; i < bytes; i++)
        buf_must_add(out, &(char){(char)('a' + roll(rng, 26))}, 1);
}

static void
print_hash(struct buf *out, const char *key, const struct doc *doc,
           uint32_t pad_bytes, struct rng *rng)
{
    buf_must_printf(out, "HSET %s n %s text '%s' pad x", key, doc->n,
                    doc->text);
    print_pad(out, pad_bytes, rng);
    if (doc->tag[0] != '\0') buf_must_printf(out, " tag %s", doc->tag);
    if (doc->v[0] != '\0') {
        buf_must_printf(out, " v");
        print_blob(out, doc->v);
    }
    buf_must_printf(out, "\n");
}

static void
print_json(struct buf *out, const char *key, const struct doc *doc,
           uint32_t pad_bytes, struct rng *rng)
{
    const char *quote = strcmp(doc->n, MALFORMED_NUMBER) == 0 ? "\"" : "";

    buf_must_printf(out, "JSON.SET %s $ '{\"n\":%s%s%s,\"text\":\"%s\",", key,
                    quote, doc->n, quote, doc->text);
    if (doc->tag[0] != '\0') buf_must_printf(out, "\"tag\":\"%s\",", doc->tag);
    if (doc->v[0] != '\0') buf_must_printf(out, "\"v\":[%s],", doc->v);
    buf_must_printf(out, "\"pad\":\"");
    print_pad(out, pad_bytes, rng);
    buf_must_printf(out, "\"}'\n");
}

static void
print_whole(struct buf *out, const char *key, const struct model_write *write,
            uint32_t pad_bytes, struct rng *rng)
{
    char draft[32];

    buf_must_printf(out, "MULTI\n");
    if (write->kind == WRITE_RENAME) {
        (void)snprintf(draft, sizeof(draft), "{%s}draft", key);
        print_hash(out, draft, &write->values, pad_bytes, rng);
        buf_must_printf(out, "RENAME %s %s\n", draft, key);
    } else {
        buf_must_printf(out, "DEL %s\n", key);
        (write->kind == WRITE_JSON ? print_json : print_hash)(
            out, key, &write->values, pad_bytes, rng);
    }
    if (write->values.expire_ms != 0)
        buf_must_printf(out, "PEXPIREAT %s %lld\n", key,
                        (long long)write->at_ms);
    buf_must_printf(out, "EXEC");
}

void
model_print_write(struct buf *out, uint32_t key,
                  const struct model_write *write, uint32_t pad_bytes,
                  struct rng *rng)
{
    const struct doc *values = &write->values;
    long long at_ms = write->at_ms;
    char name[16];

    (void)snprintf(name, sizeof(name), DOC_KEY, key);
    switch (write->kind) {
    case WRITE_STRING: buf_must_printf(out, "SET %s cat", name); break;
    case WRITE_DEL: buf_must_printf(out, "DEL %s", name); break;
    case WRITE_TAG:
        buf_must_printf(out, "HSET %s tag %s", name, values->tag);
        break;
    case WRITE_TEXT:
        buf_must_printf(out,
                        "EVAL \"return redis.pcall('hset', KEYS[1], 'text', "
                        "ARGV[1])\" 1 %s '%s'",
                        name, values->text);
        break;
    case WRITE_VECTOR:
        buf_must_printf(out, "HSET %s v", name);
        print_blob(out, values->v);
        break;
    case WRITE_HDEL: buf_must_printf(out, "HDEL %s tag", name); break;
    case WRITE_HINCRBY: buf_must_printf(out, "HINCRBY %s n 1", name); break;
    case WRITE_NUMINCRBY:
        buf_must_printf(out, "JSON.NUMINCRBY %s $.n 1", name);
        break;
    case WRITE_EXPIRE:
        buf_must_printf(out, "PEXPIREAT %s %lld", name, at_ms);
        break;
    case WRITE_PERSIST: buf_must_printf(out, "PERSIST %s", name); break;
    case WRITE_HEXPIRE:
        buf_must_printf(out, "HPEXPIREAT %s %lld FIELDS 1 tag", name, at_ms);
        break;
    default: print_whole(out, name, write, pad_bytes, rng);
    }
    buf_must_printf(out, "\n");
}

static void
increment(struct doc *doc)
{
    if (strcmp(doc->n, MALFORMED_NUMBER) != 0)
        (void)sprintf(doc->n, "%d", (int)strtol(doc->n, NULL, 10) + 1);
}

static struct doc
change_hash(const struct model_write *write, struct doc doc)
{
    doc.type = DOC_HASH;
    switch (write->kind) {
    case WRITE_TAG:
        memcpy(doc.tag, write->values.tag, sizeof(doc.tag));
        doc.tag_expire_ms = 0;
        break;
    case WRITE_TEXT:
        memcpy(doc.text, write->values.text, sizeof(doc.text));
        break;
    case WRITE_VECTOR: memcpy(doc.v, write->values.v, sizeof(doc.v)); break;
    case WRITE_HINCRBY: increment(&doc); break;
    case WRITE_HEXPIRE:
        if (doc.tag[0] != '\0') doc.tag_expire_ms = write->at_ms;
        break;
    default: doc.tag[0] = '\0', doc.tag_expire_ms = 0;
    }
    if (doc.tag[0] || doc.n[0] || doc.text[0] || doc.v[0]) return doc;
    return (struct doc){0};
}

struct doc
model_apply(const struct model_write *write, uint32_t key,
            const struct doc *before)
{
    struct doc doc = *before;

    if (is_whole(write->kind)) return write->values;
    switch (write->kind) {
    case WRITE_STRING: return (struct doc){.type = DOC_STRING};
    case WRITE_DEL: return (struct doc){0};
    case WRITE_DROP_PART:
        return is_indexed(PART, key, &doc) ? (struct doc){0} : doc;
    case WRITE_EXPIRE:
        if (doc.type != DOC_ABSENT) doc.expire_ms = write->at_ms;
        return doc;
    case WRITE_PERSIST: doc.expire_ms = 0; return doc;
    case WRITE_NUMINCRBY:
        if (doc.type == DOC_JSON) increment(&doc);
        return doc;
    default: return doc.type <= DOC_HASH ? change_hash(write, doc) : doc;
    }
}

/* ---- Queries ---- */

static struct model_term
any_term(struct rng *rng, enum term_kind last)
{
    struct model_term term = {.kind = roll(rng, last + 1)};

    term.is_negated = term.kind != TERM_ALL && roll(rng, 4) == 0;
    term.word = term.kind == TERM_TAG ? tags[roll(rng, ARRAY_LEN(tags))]
                                      : words[roll(rng, ARRAY_LEN(words))];
    term.low = (int)roll(rng, NUMBERS / 2);
    term.high = term.low + 1 + (int)roll(rng, NUMBERS);
    return term;
}

struct model_query
model_any_query(struct rng *rng, uint32_t keys)
{
    struct model_query query = {0};

    query.index = roll(rng, 3) ? roll(rng, MODEL_INDEXES) : HASHES;
    query.is_info = roll(rng, 8) == 0;
    if (query.is_info) return query;
    query.order = roll(rng, BY_DISTANCE + 1);
    query.has_content = roll(rng, 4) != 0;
    query.count = roll(rng, 4) ? roll(rng, 11) : 11 + roll(rng, 60);
    if (query.order == BY_DISTANCE) {
        query.count += query.count == 0;
    } else if (query.count > 0 && roll(rng, 3) == 0) {
        query.offset = roll(rng, keys / 4);
    }
    any_vector(rng, query.v);
    query.terms[0] =
        any_term(rng, query.order == BY_DISTANCE ? TERM_NO_TAG : TERM_RADIUS);
    if (roll(rng, 2)) query.terms[1] = any_term(rng, TERM_NO_TAG);
    query.is_union = query.terms[1].kind != TERM_ALL && roll(rng, 2);
    return query;
}

static void
print_term(struct buf *out, const struct model_term *term)
{
    if (term->is_negated) buf_must_printf(out, "-");
    switch (term->kind) {
    case TERM_ALL: buf_must_printf(out, "*"); break;
    case TERM_TAG: buf_must_printf(out, "@tag:{%s}", term->word); break;
    case TERM_NUMBER:
        buf_must_printf(out, "@n:[%d (%d]", term->low, term->high);
        break;
    case TERM_WORD: buf_must_printf(out, "%s", term->word); break;
    case TERM_PREFIX: buf_must_printf(out, "@text:%s*", term->word); break;
    case TERM_NO_TAG: buf_must_printf(out, "ismissing(@tag)"); break;
    case TERM_RADIUS:
        buf_must_printf(out, "@v:[VECTOR_RANGE %d $b]", term->high);
    }
}

void
model_print_query(struct buf *out, const struct model_query *query)
{
    static const char *const orders[] = {" SCORER DOCSCORE", "",
                                         " WITHSCORES",      " SORTBY n",
                                         " SORTBY n DESC",   ""};
    const char *name = model_index_name(query->index);

    if (query->is_info) {
        buf_must_printf(out, "FT.INFO %s\n", name);
        return;
    }
    buf_must_printf(out, "FT.SEARCH %s '(", name);
    print_term(out, &query->terms[0]);
    if (query->terms[1].kind != TERM_ALL) {
        buf_must_printf(out, query->is_union ? ")|(" : ") (");
        print_term(out, &query->terms[1]);
    }
    buf_must_printf(out, ")");
    if (query->order == BY_DISTANCE)
        buf_must_printf(out, "=>[KNN %u @v $b]", query->count);
    buf_must_printf(out, "' LIMIT %u %u%s%s", query->offset, query->count,
                    orders[query->order],
                    query->has_content ? "" : " NOCONTENT");
    if (query->order == BY_DISTANCE || query->terms[0].kind == TERM_RADIUS) {
        buf_must_printf(out, " PARAMS 2 b");
        print_blob(out, query->v);
    }
    buf_must_printf(out, "\n");
}

/* ---- Replies ---- */

static void
copy_text(char *to, size_t room, struct bytes text)
{
    (void)snprintf(to, room, "%.*s", (int)text.size, text.data);
}

/* The model's documents need no escapes. */
static void
read_member(char *to, size_t room, struct bytes json, const char *label)
{
    const char *at = memmem(json.data, json.size, label, strlen(label));
    const char *ends = ",";

    if (at == NULL) return;
    at += strlen(label);
    if (*at == '"' || *at == '[') ends = *at++ == '"' ? "\"" : "]";
    copy_text(to, room, bytes_of(at, strcspn(at, ends)));
}

static void
read_blob(struct doc *doc, struct bytes blob)
{
    float elements[DOC_DIMENSIONS];
    int used = 0;

    ASSERT(blob.size <= sizeof(elements));
    memcpy(elements, blob.data, blob.size);
    for (size_t i = 0; i < blob.size / sizeof(float); i++)
        used += sprintf(doc->v + used, i > 0 ? ",%d" : "%d", (int)elements[i]);
}

void
model_read_field(struct doc *doc, struct bytes name, struct bytes value)
{
    if (bytes_is_nocase(name, "$")) {
        doc->type = DOC_JSON;
        read_member(doc->tag, sizeof(doc->tag), value, "\"tag\":");
        read_member(doc->n, sizeof(doc->n), value, "\"n\":");
        read_member(doc->text, sizeof(doc->text), value, "\"text\":");
        read_member(doc->v, sizeof(doc->v), value, "\"v\":");
        return;
    }
    if (doc->type == DOC_ABSENT) doc->type = DOC_HASH;
    if (bytes_is_nocase(name, "tag"))
        copy_text(doc->tag, sizeof(doc->tag), value);
    if (bytes_is_nocase(name, "n")) copy_text(doc->n, sizeof(doc->n), value);
    if (bytes_is_nocase(name, "text"))
        copy_text(doc->text, sizeof(doc->text), value);
    if (bytes_is_nocase(name, "v")) read_blob(doc, value);
}

bool
model_has_same_fields(const struct doc *a, const struct doc *b)
{
    return a->type == b->type && strcmp(a->tag, b->tag) == 0 &&
           strcmp(a->n, b->n) == 0 && strcmp(a->text, b->text) == 0 &&
           strcmp(a->v, b->v) == 0;
}
