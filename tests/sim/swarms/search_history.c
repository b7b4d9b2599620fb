#include "sim/swarms/search_history.h"

#include "base/memory.h"
#include "sim/sim.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#define PRESENT UINT64_MAX

struct version {
    struct doc doc;
    uint64_t until; /* the event that replaced it, or PRESENT */
};

/* ---- Replies ---- */

static struct bytes
take(struct bytes *rest, size_t size)
{
    struct bytes first = bytes_of(rest->data, size);

    ASSERT(size <= rest->size);
    *rest = bytes_of(rest->data + size, rest->size - size);
    return first;
}

struct bytes
reply_take(struct bytes *rest)
{
    return take(rest, sim_reply_size(*rest));
}

int64_t
reply_take_number(struct bytes *rest)
{
    const char *end = memchr(rest->data, '\n', rest->size);

    ASSERT(end != NULL);
    return strtoll(take(rest, (size_t)(end + 1 - rest->data)).data + 1, NULL,
                   10);
}

struct bytes
reply_take_string(struct bytes *rest)
{
    struct bytes reply = reply_take(rest);

    ASSERT(reply.size > 0);
    if (reply.data[0] != '$') return bytes_of(reply.data + 1, reply.size - 3);
    if (reply_take_number(&reply) < 0) return bytes_of(reply.data, 0);
    return bytes_of(reply.data, reply.size - 2);
}

/* ---- Possible values ---- */

static void
add_doc(struct buf *docs, const struct doc *doc)
{
    for (size_t at = 0; at < docs->used; at += sizeof(*doc)) {
        const struct doc *old = (const void *)(docs->data + at);

        if (old->expire_ms == doc->expire_ms &&
            old->tag_expire_ms == doc->tag_expire_ms &&
            model_has_same_fields(old, doc))
            return;
    }
    buf_must_add(docs, doc, sizeof(*doc));
}

static bool
may_live(int64_t expire_ms, int64_t from_ms)
{
    return expire_ms == 0 || from_ms < expire_ms + EXPIRY_SLACK_MS;
}

static bool
may_expire(int64_t expire_ms, int64_t to_ms)
{
    return expire_ms != 0 && to_ms > expire_ms - EXPIRY_SLACK_MS;
}

/* Add what expiry and eviction may make of a value between two times. */
static void
add_aged(const struct search_history *history, struct buf *docs,
         const struct doc *doc, int64_t from_ms, int64_t to_ms)
{
    static const struct model_write hdel = {.kind = WRITE_HDEL};

    if (from_ms < history->lag_until_ms) from_ms -= history->lag_ms;
    if (history->may_evict || may_expire(doc->expire_ms, to_ms))
        add_doc(docs, &(struct doc){0});
    if (!may_live(doc->expire_ms, from_ms)) return;
    if (may_live(doc->tag_expire_ms, from_ms)) add_doc(docs, doc);
    if (may_expire(doc->tag_expire_ms, to_ms)) {
        struct doc rest = model_apply(&hdel, 0, doc);

        add_doc(docs, &rest);
    }
}

static void
add_versions(const struct search_history *history, struct buf *docs,
             uint32_t key, struct moment from, int64_t to_ms)
{
    const struct buf *versions = &history->keys[key].versions;

    for (size_t end = versions->used; end > 0; end -= sizeof(struct version)) {
        const struct version *version =
            (const void *)(versions->data + end - sizeof(*version));

        if (version->until < from.event) break;
        add_aged(history, docs, &version->doc, from.wall_ms, to_ms);
    }
}

/* Add the possible results of the key's open write. */
static void
add_written(const struct search_history *history, struct buf *docs,
            uint32_t key, int64_t from_ms, int64_t to_ms)
{
    const struct key_history *own = &history->keys[key];
    struct buf before = {0};

    add_versions(history, &before, key, own->sent, to_ms);
    for (size_t at = 0; at < before.used; at += sizeof(struct doc)) {
        struct doc after =
            model_apply(&own->write, key, (const void *)(before.data + at));

        add_aged(history, docs, &after, from_ms, to_ms);
    }
    buf_deinit(&before);
}

static void
list_seen(const struct search_history *history, struct buf *docs,
          const struct search_call *call, uint32_t key)
{
    bool is_own = key == call->written_key;
    struct moment from = call->sent;

    if (is_own && call->follows_write) from.event = PRESENT;
    docs->used = 0;
    add_versions(history, docs, key, from, call->answered_ms);
    if (history->keys[key].has_open_write && (!is_own || call->follows_write))
        add_written(history, docs, key, from.wall_ms, call->answered_ms);
}

static bool
has_doc(const struct buf *docs, const struct doc *doc)
{
    for (size_t at = 0; at < docs->used; at += sizeof(*doc)) {
        if (model_has_same_fields((const void *)(docs->data + at), doc))
            return true;
    }
    return false;
}

/* ---- Writes and reads ---- */

static void
add_version(struct key_history *key, const struct doc *doc)
{
    struct version version = {*doc, PRESENT};

    buf_must_add(&key->versions, &version, sizeof(version));
}

void
search_history_init(struct search_history *history, uint32_t key_count)
{
    history->key_count = key_count;
    history->keys = mem_must_zero(key_count * sizeof(*history->keys));
    for (uint32_t key = 0; key < key_count; key++)
        add_version(&history->keys[key], &(struct doc){0});
}

void
search_history_deinit(struct search_history *history)
{
    for (uint32_t key = 0; key < history->key_count; key++)
        buf_deinit(&history->keys[key].versions);
    mem_free(history->keys);
}

struct moment
history_now(struct search_history *history, int64_t wall_ms)
{
    return (struct moment){++history->events, wall_ms};
}

void
history_open_write(struct search_history *history, uint32_t key,
                   const struct model_write *write, int64_t wall_ms)
{
    struct key_history *own = &history->keys[key];

    ASSERT(!own->has_open_write);
    own->has_open_write = true;
    own->write = *write;
    own->sent = history_now(history, wall_ms);
}

void
history_close_write(struct search_history *history, uint32_t key,
                    bool is_applied, int64_t wall_ms)
{
    struct key_history *own = &history->keys[key];
    struct version *versions = (void *)own->versions.data;
    struct buf docs = {0};

    own->has_open_write = false;
    if (!is_applied) return;
    add_written(history, &docs, key, own->sent.wall_ms, wall_ms);
    history->events++;
    for (size_t i = 0; i < own->versions.used / sizeof(*versions); i++)
        versions[i].until = min_u64(versions[i].until, history->events);
    for (size_t at = 0; at < docs.used; at += sizeof(struct doc))
        add_version(own, (const void *)(docs.data + at));
    buf_deinit(&docs);
}

bool
history_read(struct search_history *history, uint32_t key,
             const struct doc *doc, int64_t sent_ms, int64_t wall_ms)
{
    const struct search_call read = {.sent = {PRESENT, sent_ms},
                                     .answered_ms = wall_ms,
                                     .written_key = NO_KEY};
    struct buf docs = {0};
    bool is_possible;

    list_seen(history, &docs, &read, key);
    is_possible = history->may_fork || has_doc(&docs, doc);
    buf_deinit(&docs);
    history->keys[key].has_open_write = false;
    history->keys[key].versions.used = 0;
    add_version(&history->keys[key], doc);
    return is_possible;
}

/* ---- The oracle ---- */

/* What the values of a key say about its place in one search. */
struct standing {
    bool may_match, must_match, is_returned;
    double best, worst; /* ranks, of the values that match */
};

struct trial {
    const struct search_history *history;
    const struct search_call *call;
    struct standing *keys;
    uint32_t may_match, must_match;
    struct buf docs;
    struct doc *certain; /* the only possible value of each key, or NULL */
    struct buf *why;
};

/* Say why the reply is wrong, and return false. */
#define REJECT(trial, ...) (buf_must_printf((trial)->why, __VA_ARGS__), false)

/* A score depends on every document, so only then can it be predicted. */
static void
find_certain(struct trial *trial)
{
    const struct search_history *history = trial->history;

    if (history->may_fork || !model_is_scored(&trial->call->query)) return;
    trial->certain = mem_must(history->key_count * sizeof(struct doc));
    for (uint32_t key = 0; key < history->key_count; key++) {
        list_seen(history, &trial->docs, trial->call, key);
        if (trial->docs.used != sizeof(struct doc)) {
            mem_free(trial->certain);
            trial->certain = NULL;
            return;
        }
        memcpy(&trial->certain[key], trial->docs.data, sizeof(struct doc));
    }
}

/* Equal scores can differ in their last bits here, so they are rounded. */
static void
rank_by_score(const struct trial *trial, uint32_t key, struct standing *own)
{
    own->best = -INFINITY;
    own->worst = INFINITY;
    if (trial->certain != NULL)
        own->best = own->worst =
            -round(1e10 * model_score(&trial->call->query, trial->certain,
                                      trial->history->key_count, key)) /
            1e10;
}

static struct standing
standing_of(struct trial *trial, uint32_t key)
{
    const struct model_query *query = &trial->call->query;
    struct standing own = {
        .must_match = true, .best = INFINITY, .worst = -INFINITY};

    if (trial->history->may_fork)
        return (struct standing){
            .may_match = true, .best = -INFINITY, .worst = INFINITY};
    list_seen(trial->history, &trial->docs, trial->call, key);
    for (size_t at = 0; at < trial->docs.used; at += sizeof(struct doc)) {
        const struct doc *doc = (const void *)(trial->docs.data + at);

        if (model_matches(query, key, doc)) {
            own.may_match = true;
            own.best = fmin(own.best, model_rank(query, doc));
            own.worst = fmax(own.worst, model_rank(query, doc));
        } else {
            own.must_match = false;
        }
    }
    if (own.may_match && model_is_scored(query))
        rank_by_score(trial, key, &own);
    return own;
}

/* Return true if key `a` is ahead of `b`, whichever of their values count. */
static bool
is_ahead(const struct trial *trial, uint32_t a, uint32_t b)
{
    double worst = trial->keys[a].worst, best = trial->keys[b].best;

    return worst < best || (worst <= best && a < b);
}

static bool
check_place(struct trial *trial, uint32_t key, uint32_t place)
{
    uint32_t least = 0, most = 0;

    for (uint32_t i = 0; i < trial->history->key_count; i++) {
        if (i == key) continue;
        least += trial->keys[i].must_match && is_ahead(trial, i, key);
        most += trial->keys[i].may_match && !is_ahead(trial, key, i);
    }
    return (place >= least && place <= most) ||
           REJECT(trial, "key %u is in place %u, not %u to %u", key, place,
                  least, most);
}

static bool
check_score(struct trial *trial, uint32_t key, struct bytes *rest)
{
    double score = strtod(reply_take_string(rest).data, NULL);

    return trial->certain == NULL ||
           fabs(score + trial->keys[key].best) < 1e-8 ||
           REJECT(trial, "key %u has the score %g, not %g", key, score,
                  -trial->keys[key].best);
}

static bool
check_content(struct trial *trial, uint32_t key, struct bytes *rest)
{
    const struct model_query *query = &trial->call->query;
    double distance = -1, expected;
    struct doc doc = {0};

    for (int64_t left = reply_take_number(rest); left > 0; left -= 2) {
        struct bytes name = reply_take_string(rest);
        struct bytes value = reply_take_string(rest);

        if (bytes_is_nocase(name, "__v_score"))
            distance = strtod(value.data, NULL);
        else
            model_read_field(&doc, name, value);
    }
    if (!model_matches(query, key, &doc))
        return REJECT(trial, "the fields of key %u do not match", key);
    expected = query->order == BY_DISTANCE ? model_rank(query, &doc) : -1;
    if (fabs(distance - expected) > 0.5)
        return REJECT(trial, "key %u has the distance %g, not %g", key,
                      distance, expected);
    list_seen(trial->history, &trial->docs, trial->call, key);
    return trial->history->may_fork || has_doc(&trial->docs, &doc) ||
           REJECT(trial, "key %u has stale fields", key);
}

static bool
check_total(struct trial *trial, int64_t total)
{
    const struct model_query *query = &trial->call->query;
    uint32_t limit = query->order == BY_DISTANCE ? query->count : UINT32_MAX;

    return ((uint64_t)total >= min_u64(trial->must_match, limit) &&
            (uint64_t)total <= min_u64(trial->may_match, limit)) ||
           REJECT(trial, "the total is %lld, and %u to %u keys match",
                  (long long)total, trial->must_match, trial->may_match);
}

/* No key that has matched throughout may be missing within the page. */
static bool
check_gaps(struct trial *trial, uint32_t count, uint32_t first, uint32_t last)
{
    const struct model_query *query = &trial->call->query;
    bool is_full = count == query->count;

    if (count > query->count ||
        (!is_full && query->offset + count < trial->must_match))
        return REJECT(trial, "the page has %u results, but %u keys match",
                      count, trial->must_match);
    for (uint32_t key = 0; count > 0 && key < trial->history->key_count;
         key++) {
        if (trial->keys[key].must_match && !trial->keys[key].is_returned &&
            (query->offset == 0 || is_ahead(trial, first, key)) &&
            (!is_full || is_ahead(trial, key, last)))
            return REJECT(trial, "key %u is missing", key);
    }
    return true;
}

static bool
check_results(struct trial *trial, struct bytes rest)
{
    const struct model_query *query = &trial->call->query;
    uint32_t count = 0, first = 0, last = 0;
    int64_t total;

    (void)reply_take_number(&rest);
    total = reply_take_number(&rest);
    for (; rest.size > 0; count++) {
        const char *name = reply_take_string(&rest).data;
        uint32_t key = (uint32_t)strtoul(name + strlen(DOC_PREFIX), NULL, 10);

        if (strncmp(name, DOC_PREFIX, strlen(DOC_PREFIX)) != 0 ||
            key >= trial->history->key_count || !trial->keys[key].may_match)
            return REJECT(trial, "%.8s does not match", name);
        if (trial->keys[key].is_returned)
            return REJECT(trial, "key %u comes twice", key);
        if (count > 0 && is_ahead(trial, key, last))
            return REJECT(trial, "key %u comes after %u", key, last);
        if ((query->order == BY_SHOWN_SCORE &&
             !check_score(trial, key, &rest)) ||
            (query->has_content && !check_content(trial, key, &rest)) ||
            !check_place(trial, key, query->offset + count))
            return false;
        trial->keys[key].is_returned = true;
        if (count == 0) first = key;
        last = key;
    }
    return check_gaps(trial, count, first, last) && check_total(trial, total);
}

static bool
check_info(struct trial *trial, struct bytes rest)
{
    for ((void)reply_take_number(&rest); rest.size > 0;
         (void)reply_take(&rest)) {
        if (bytes_is_nocase(reply_take_string(&rest), "num_docs"))
            return check_total(
                trial, strtoll(reply_take_string(&rest).data, NULL, 10));
    }
    return REJECT(trial, "num_docs is missing");
}

bool
history_judge(const struct search_history *history,
              const struct search_call *call, struct bytes reply,
              struct buf *why)
{
    struct trial trial = {.history = history, .call = call, .why = why};
    bool is_right;

    trial.keys = mem_must(history->key_count * sizeof(*trial.keys));
    find_certain(&trial);
    for (uint32_t key = 0; key < history->key_count; key++) {
        trial.keys[key] = standing_of(&trial, key);
        trial.may_match += trial.keys[key].may_match;
        trial.must_match += trial.keys[key].must_match;
    }
    is_right = call->query.is_info ? check_info(&trial, reply)
                                   : check_results(&trial, reply);
    mem_free(trial.keys);
    mem_free(trial.certain);
    buf_deinit(&trial.docs);
    return is_right;
}

void
history_dump(const struct search_history *history,
             const struct search_call *call)
{
    struct buf docs = {0};

    for (uint32_t key = 0; key < history->key_count; key++) {
        list_seen(history, &docs, call, key);
        for (size_t at = 0; at < docs.used; at += sizeof(struct doc)) {
            const struct doc *doc = (const void *)(docs.data + at);

            printf("key %u%s: type %d, tag %s, n %s, v %s, expiry %lld and "
                   "%lld, text %s\n",
                   key, model_matches(&call->query, key, doc) ? " matches" : "",
                   doc->type, doc->tag, doc->n, doc->v,
                   (long long)doc->expire_ms, (long long)doc->tag_expire_ms,
                   doc->text);
        }
    }
    buf_deinit(&docs);
}
