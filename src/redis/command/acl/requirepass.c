#include "redis/command/acl/requirepass.h"

#include "base/log_line.h"
#include "base/memory.h"
#include "base/node_id.h"
#include "bus/wire.h"
#include "cluster/member/catalog.h"

enum { REPLACED_MAX = 256 }; /* hashes that CONFIG SET remembers */

/* The password records of the catalog. Hashes are empty for "no password". */
struct survey {
    struct catalog_record **nodes, **ring;
    size_t node_count, ring_count;
    uint64_t ring_version; /* 0: there was no CONFIG SET */
    struct bytes ring_hash, replaced;
    const struct catalog_record *own;    /* or NULL */
    const struct catalog_record *newest; /* of those not overridden, or NULL */
};

static struct bytes
hash_in(const char hash[USER_HASH_BYTES])
{
    return bytes_of(hash, hash[0] != '\0' ? USER_HASH_BYTES : 0);
}

static void
make_hash(struct bytes password, char hash[USER_HASH_BYTES])
{
    memset(hash, 0, USER_HASH_BYTES);
    if (password.size > 0) user_hash_password(password, hash);
}

static bool
has_hash(struct bytes list, struct bytes hash)
{
    size_t at;

    for (at = 0; at + USER_HASH_BYTES <= list.size; at += USER_HASH_BYTES) {
        if (bytes_equal(bytes_of(list.data + at, USER_HASH_BYTES), hash))
            return true;
    }
    return false;
}

/* ---- reading the catalog ---- */

static struct bytes
node_hash(const struct catalog_record *record)
{
    if (record == NULL || record->value.size < 8 + USER_HASH_BYTES)
        return BYTES_LIT("");
    return bytes_of(record->value.data + 8, USER_HASH_BYTES);
}

/* Return true if the node has served with the password of the last CONFIG SET
 * in place of its own. */
static bool
has_followed(const struct survey *survey, const struct catalog_record *record)
{
    enum { AT = 8 + USER_HASH_BYTES };

    return record != NULL && record->value.size >= AT + 8 &&
           bytes_little(record->value.data + AT, 8) == survey->ring_version;
}

/* Return true if the node has a password that CONFIG SET has not overridden. A
 * removal overrides only the passwords that it knew of, so a node that joins
 * with a new one is not opened. */
static bool
is_current(const struct survey *survey, const struct catalog_record *record)
{
    struct bytes hash = node_hash(record);

    if (hash.size == 0) return false;
    return survey->ring_version == 0 ||
           bytes_little(record->value.data, 8) == survey->ring_version ||
           (survey->ring_hash.size == 0 && !has_hash(survey->replaced, hash));
}

static struct survey
survey_take(const struct users *users)
{
    struct survey survey = {.ring_hash = BYTES_LIT("")};
    size_t i;

    survey.nodes = catalog_list(users->catalog, CATALOG_NODE_PASSWORDS,
                                &survey.node_count);
    survey.ring =
        catalog_list(users->catalog, CATALOG_RING_PASSWORD, &survey.ring_count);
    if (survey.ring_count > 0) {
        struct wire_reader reader = wire_reader(survey.ring[0]->value);
        struct bytes hash = wire_bytes(&reader);

        if (!reader.is_bad &&
            (hash.size == 0 || hash.size == USER_HASH_BYTES)) {
            survey.ring_version = survey.ring[0]->version;
            survey.ring_hash = hash;
            survey.replaced = wire_rest(&reader);
        }
    }
    for (i = 0; i < survey.node_count; i++) {
        const struct catalog_record *record = survey.nodes[i];

        if (bytes_equal(record->name, users->node_name)) survey.own = record;
        if (is_current(&survey, record) &&
            (survey.newest == NULL || record->version > survey.newest->version))
            survey.newest = record;
    }
    return survey;
}

static void
survey_deinit(struct survey *survey)
{
    while (survey->node_count > 0)
        catalog_release(survey->nodes[--survey->node_count]);
    while (survey->ring_count > 0)
        catalog_release(survey->ring[--survey->ring_count]);
    mem_free(survey->nodes);
    mem_free(survey->ring);
}

/* ---- this node's password ---- */

static bool
is_current_on_any_node(const struct survey *survey, struct bytes hash)
{
    size_t i;

    for (i = 0; i < survey->node_count; i++) {
        if (is_current(survey, survey->nodes[i]) &&
            bytes_equal(node_hash(survey->nodes[i]), hash))
            return true;
    }
    return false;
}

static struct bytes
choose(const struct survey *survey, struct bytes own)
{
    if (own.size > 0 &&
        (survey->ring_version == 0 || is_current(survey, survey->own)))
        return own;
    if (survey->newest == NULL || has_followed(survey, survey->own))
        return survey->ring_hash;
    return node_hash(survey->newest);
}

/* Write this node's record to `value` if it has to change. */
static void
revise_own(const struct survey *survey, struct bytes own, struct buf *value)
{
    if (!bytes_equal(node_hash(survey->own), own)) {
        /* An edit does not bring back a password that CONFIG SET has replaced
         * by another: it may be a CONFIG REWRITE from before that. */
        bool is_replaced =
            survey->ring_hash.size > 0 && has_hash(survey->replaced, own);

        wire_put_u64(value, is_replaced ? 0 : survey->ring_version);
        wire_put_raw(value, own);
        return;
    }
    if (own.size == 0 || is_current(survey, survey->own)) return;
    if (is_current_on_any_node(survey, own)) {
        /* The node read its file before it knew of the CONFIG SET. */
        wire_put_u64(value, survey->ring_version);
        wire_put_raw(value, own);
    } else if (survey->ring_hash.size > 0 &&
               !has_followed(survey, survey->own) &&
               bytes_equal(choose(survey, own), survey->ring_hash)) {
        wire_put_u64(value, 0);
        wire_put_raw(value, own);
        wire_put_u64(value, survey->ring_version);
    }
}

/* Bring this node's record up to date. The lock is held. */
static void
publish_own(struct users *users, int64_t wall_ms)
{
    struct survey survey = survey_take(users);
    struct buf value = {0}, change = {0};

    revise_own(&survey, hash_in(users->requirepass.configured), &value);
    if (value.used > 0) {
        catalog_put(users->catalog, &change, CATALOG_NODE_PASSWORDS,
                    users->node_name, buf_bytes(&value), wall_ms);
        (void)catalog_merge(users->catalog, buf_bytes(&change));
    }
    buf_deinit(&change);
    buf_deinit(&value);
    survey_deinit(&survey);
}

static void
log_choice(const struct survey *survey, struct bytes own, struct bytes chosen)
{
    struct node_id id = {{0}};
    char hex[NODE_ID_HEX];

    if (bytes_equal(own, chosen)) return;
    if (own.size > 0) {
        log_line(LOG_LEVEL_WARNING,
                 "requirepass in this node's configuration is not in force: "
                 "CONFIG SET has %s the ring's password",
                 chosen.size > 0 ? "replaced" : "removed");
    } else if (survey->newest != NULL) {
        memcpy(id.bytes, survey->newest->name.data,
               min_u64(survey->newest->name.size, NODE_ID_BYTES));
        node_id_hex(&id, hex);
        log_line(LOG_LEVEL_NOTICE,
                 "this node has no requirepass and uses that of node %s", hex);
    } else {
        log_line(LOG_LEVEL_NOTICE,
                 "this node uses the password that CONFIG SET gave the ring");
    }
}

/* CONFIG GET and CONFIG REWRITE must not show a password that is gone. */
static void
clear_setting(struct settings *settings)
{
    char why[SETTING_WHY_BYTES];

    if (!settings_text_is(settings, SETTING_REQUIREPASS, BYTES_LIT("")))
        (void)!settings_set(settings, SETTING_REQUIREPASS, &BYTES_LIT(""), 1,
                            why);
}

static uint64_t
hash_or_zero(const struct catalog_record *record)
{
    return record != NULL ? record->hash : 0;
}

/* The lock is held. Return true if another password is now in force. */
static bool
decide(struct cmd_shared *shared, bool is_edited)
{
    struct requirepass *state = &shared->users.requirepass;
    struct survey survey = survey_take(&shared->users);
    struct bytes own = hash_in(state->configured);
    struct bytes chosen = choose(&survey, own);
    bool has_changed = !bytes_equal(chosen, hash_in(state->in_force));

    if (has_changed || is_edited) {
        memset(state->in_force, 0, sizeof(state->in_force));
        memcpy(state->in_force, chosen.data, chosen.size);
        log_choice(&survey, own, chosen);
        if (chosen.size == 0) clear_setting(shared->settings);
    }
    atomic_store(&state->announcement, survey.ring_version +
                                           hash_or_zero(survey.own) +
                                           hash_or_zero(survey.newest));
    survey_deinit(&survey);
    return has_changed;
}

void
requirepass_adopt(struct cmd_shared *shared, struct bytes password,
                  int64_t wall_ms)
{
    struct requirepass *state = &shared->users.requirepass;

    lock_take(&state->lock);
    make_hash(password, state->configured);
    publish_own(&shared->users, wall_ms);
    (void)decide(shared, true);
    lock_drop(&state->lock);
}

bool
requirepass_keep(struct cmd_shared *shared)
{
    struct requirepass *state = &shared->users.requirepass;
    struct survey survey;
    struct bytes own;

    lock_take(&state->lock);
    survey = survey_take(&shared->users);
    own = node_hash(survey.own);
    if (own.size > 0) {
        memcpy(state->configured, own.data, own.size);
        (void)decide(shared, true);
    }
    survey_deinit(&survey);
    lock_drop(&state->lock);
    return own.size > 0;
}

bool
requirepass_refresh(struct cmd_shared *shared)
{
    struct requirepass *state = &shared->users.requirepass;
    bool has_changed = false;
    uint64_t generation;

    lock_take(&state->lock);
    generation = catalog_generation(shared->users.catalog);
    if (generation != state->catalog_generation) {
        /* A peer may have sent a record from this node's previous run. */
        publish_own(&shared->users, 0);
        has_changed = decide(shared, false);
    }
    state->catalog_generation = generation;
    lock_drop(&state->lock);
    return has_changed;
}

bool
requirepass_get(struct cmd_shared *shared, char hash[USER_HASH_BYTES])
{
    struct requirepass *state = &shared->users.requirepass;

    lock_take(&state->lock);
    memcpy(hash, state->in_force, USER_HASH_BYTES);
    lock_drop(&state->lock);
    return hash[0] != '\0';
}

/* ---- for other nodes ---- */

static void
add_replaced(struct buf *list, struct bytes hash)
{
    if (list->used < REPLACED_MAX * USER_HASH_BYTES &&
        !has_hash(buf_bytes(list), hash))
        wire_put_raw(list, hash);
}

void
requirepass_put(struct cmd_shared *shared, struct buf *change,
                struct bytes password, int64_t wall_ms)
{
    struct survey survey = survey_take(&shared->users);
    struct buf value = {0}, replaced = {0};
    char hash[USER_HASH_BYTES];
    size_t i;

    make_hash(password, hash);
    add_replaced(&replaced, survey.ring_hash);
    for (i = 0; i < survey.node_count; i++)
        add_replaced(&replaced, node_hash(survey.nodes[i]));
    for (i = 0; i + USER_HASH_BYTES <= survey.replaced.size;
         i += USER_HASH_BYTES)
        add_replaced(&replaced,
                     bytes_of(survey.replaced.data + i, USER_HASH_BYTES));
    wire_put_bytes(&value, hash_in(hash));
    wire_put_raw(&value, buf_bytes(&replaced));
    /* A ring that never had a password needs no record of a removal. */
    if (password.size > 0 || replaced.used > 0)
        catalog_put(shared->users.catalog, change, CATALOG_RING_PASSWORD,
                    BYTES_LIT("ring"), buf_bytes(&value), wall_ms);
    buf_deinit(&replaced);
    buf_deinit(&value);
    survey_deinit(&survey);
}

void
requirepass_announce(struct cmd_shared *shared, struct buf *out)
{
    struct survey survey = survey_take(&shared->users);
    /* A joining node does not know of a removal yet. It would adopt the removed
     * password, and a bus without a secret would then refuse it. */
    bool is_removed = survey.ring_hash.size == 0 &&
                      node_hash(survey.own).size > 0 &&
                      !is_current(&survey, survey.own);

    if (survey.own != NULL && !is_removed)
        catalog_encode_record(out, survey.own);
    if (survey.newest != NULL && survey.newest != survey.own)
        catalog_encode_record(out, survey.newest);
    survey_deinit(&survey);
}
