/*
 * Each piece takes a round to the source and one to the target. Within one set
 * the owners have the elements, and are only told to log another piece.
 *
 * The first transfer gives up the attempt's leases, so both keys stay in use.
 * The transaction then restarts, and uses the preload if the source is the
 * same. Otherwise a second transfer runs under the leases. If that fails too,
 * the value is sent and logged at once.
 *
 * A prepare must be able to finish without the preload. So only the deciding
 * set gets a bare reference. Others also get the elements, which they decode
 * only if they must.
 */
#include "coord/txn/cross_preload.h"

#include "base/ticks.h"
#include "coord/txn/cross_request.h"
#include "storage/store/collections/preload.h"

enum { TRANSFERS_MAX = 16, STARTS_MAX = 2, REFERENCES_MAX = 3 };

/* It lasts across attempts. */
struct transfer {
    uint64_t source_hash, target_hash;
    uint64_t id;             /* 0: none is under way */
    uint64_t version, count; /* of the source */
    uint64_t rank;           /* as preload_apply() has returned it */
    uint32_t starts, references;
    bool is_staged; /* it includes the changes of one attempt */
};

struct job {
    struct cross *cross;
    uint32_t source, target;
    struct cross_export *exports;
    uint32_t export_count; /* 0: both keys are in one set */
    struct transfer *transfer;
    struct preload_piece piece;
};

/* ---- rounds ---- */

static void
export_source(const struct job *job, enum excerpt_form form, uint64_t number,
              uint32_t export_count)
{
    char room[EXCERPT_FORM_BYTES];

    job->exports->range = excerpt_range_of_form(room, form, number);
    if (cross_place_key(job->cross, job->source))
        cross_stage(job->cross, job->exports, export_count);
    job->exports->range = (struct excerpt_range){0};
}

/* Return false if the source has none; its export is then the whole value. */
static bool
fetch_piece(struct job *job, uint64_t rank, uint32_t export_count)
{
    job->piece = (struct preload_piece){.kind = PRELOAD_SHARE, .rank = rank};
    if (job->export_count == 0) return cross_is_running(job->cross);
    export_source(job, EXCERPT_PIECE, rank, export_count);
    return cross_is_running(job->cross) &&
           excerpt_read_piece(job->exports->excerpt, &job->piece);
}

/* Return as preload_apply() does. An error is left for the commit to report. */
static uint64_t
send_piece(const struct job *job, struct preload_piece piece)
{
    struct cross *cross = job->cross;
    const struct store_key *keys = cross->key_set.keys;
    uint32_t source = piece.kind == PRELOAD_SHARE ? job->source : job->target;
    struct parts *parts = parts_new(JOIN_TRANSACTION, 2);
    struct request request = {0};
    struct bytes reply;

    piece.id = job->transfer->id;
    piece.db = (uint8_t)keys[job->target].db;
    piece.target = keys[job->target].name;
    piece.source_slot = keys[source].slot;
    piece.source_hash = keys[source].hash;
    request_begin(cross, &request, (struct branch_head){0});
    request_add_key(cross, &request, job->target, false, NULL);
    request_add_key(cross, &request, source, false, NULL);
    if (cross_reserve(cross, &request.commands,
                      piece.target.size + piece.operations.size))
        preload_write_piece(&request.commands, &piece);
    request_send(cross, &request, parts, "kula.preload", RING_NOBODY);
    request_deinit(&request);
    if (!cross_round(cross, parts)) return 0;
    reply = buf_bytes(&parts->part[0].reply);
    return branch_result_is(reply, BRANCH_OK) && reply.size == 10
               ? bytes_little(reply.data + 2, 8)
               : 0;
}

static void
drop(const struct job *job)
{
    if (job->transfer->id == 0) return;
    (void)send_piece(job, (struct preload_piece){.kind = PRELOAD_DROP});
    job->transfer->id = 0;
}

/* ---- one transfer ---- */

static struct transfer *
transfer_of(const struct job *job)
{
    struct buf *all = &job->cross->transfers;
    const struct transfer fresh = {
        .source_hash = job->cross->key_set.keys[job->source].hash,
        .target_hash = job->cross->key_set.keys[job->target].hash};

    for (uint32_t i = 0; i < TRANSFERS_MAX; i++) {
        struct transfer *transfer;

        if (i == CROSS_COUNT(transfer, *all))
            buf_must_add(all, &fresh, sizeof(fresh));
        transfer = &CROSS_ITEMS(transfer, *all)[i];
        if (transfer->source_hash == fresh.source_hash &&
            transfer->target_hash == fresh.target_hash)
            return transfer;
    }
    return NULL;
}

/* Return true if an earlier command of the attempt may have written the key. */
static bool
is_written(const struct cross *cross, uint32_t key)
{
    for (uint32_t i = 0; i < cross_step_count(cross); i++) {
        const struct cross_step *step = &cross_steps(cross)[i];

        if (!step->is_write || step->site != cross_keys(cross)[key].site)
            continue;
        for (uint32_t k = 0; k < step->keys; k++) {
            if (cross_keys_of(cross, step)[k] == key) return true;
        }
    }
    return false;
}

/* Expired hash fields are freed without a new version, which shifts the ranks.
 * A source in the target's set is checked by its owners. */
static bool
has_same_source(const struct job *job)
{
    return job->transfer->count == job->piece.count &&
           (job->export_count == 0 ||
            job->transfer->version ==
                cross_keys(job->cross)[job->source].version);
}

/* Commands that wait for the leases must not get BUSY. */
static bool
has_leased_too_long(const struct cross *cross)
{
    const struct coord *coord = cross->coord;
    int64_t busy_ms = settings_int(coord->env->shared->settings,
                                   SETTING_BUSY_REPLY_THRESHOLD);
    int64_t held_ms = coord_wall(coord) - cross->wall_ms;

    return busy_ms > 0 && held_ms > busy_ms / 2 &&
           held_ms > coord->timeout_ms / 2;
}

/* Return true if the target has all pieces. */
static bool
send_rest(struct job *job, bool keeps_leases)
{
    struct transfer *transfer = job->transfer;
    struct cross *cross = job->cross;
    bool is_complete = false, has_let_go = false;

    while (fetch_piece(job, transfer->rank, 1) && has_same_source(job)) {
        if (has_let_go) cross_reset(cross);
        transfer->rank = send_piece(job, job->piece);
        is_complete = transfer->rank == PRELOAD_COMPLETE;
        if (is_complete || transfer->rank == 0 ||
            (keeps_leases && has_leased_too_long(cross)))
            break;
        if (!keeps_leases && !has_let_go) cross_reset(cross);
        has_let_go = !keeps_leases;
        cross_sleep(cross, ticks_off);
    }
    if (!is_complete && cross_is_running(cross)) {
        if (has_let_go) cross_reset(cross);
        drop(job);
    }
    if (has_let_go) cross_abandon(cross, CROSS_RESTART);
    /* It has made progress, so this does not count towards giving up. */
    if (has_let_go && cross->ending == CROSS_RETRY)
        cross->ending = CROSS_RESTART;
    return is_complete && cross_is_running(cross);
}

/* Start or resume it. Return true if the attempt can use the preload. */
static bool
run_transfer(struct job *job)
{
    struct transfer *transfer = job->transfer;
    struct cross *cross = job->cross;
    bool is_staged = job->export_count > 0 && is_written(cross, job->source);

    /* An earlier command of this attempt may refer to the preload. */
    if (transfer->id != 0 && (is_staged || transfer->is_staged)) {
        if (is_written(cross, job->target)) return false;
        drop(job);
    }
    while (cross_is_running(cross)) {
        if (transfer->id == 0) {
            if (transfer->starts == STARTS_MAX) break;
            transfer->starts++;
            transfer->id = hash_mix(cross->id, ++cross->mark) | 1;
            transfer->version = cross_keys(cross)[job->source].version;
            transfer->count = job->piece.count;
            transfer->rank = 0;
            transfer->is_staged = is_staged;
        }
        if (send_rest(job, is_staged || transfer->starts > 1 ||
                               cross->has_committed))
            return true;
    }
    return false;
}

/* Return true if the target's set is to decide, so that it can refuse a
 * reference that it does not know. */
static bool
claim_decision(const struct job *job)
{
    struct cross *cross = job->cross;
    uint32_t site = cross_keys(cross)[job->target].site;

    if (cross->has_committed || job->transfer->references == REFERENCES_MAX)
        return false;
    for (uint32_t i = 0; i < cross_site_count(cross); i++) {
        if (cross_sites(cross)[i].must_decide && i != site) return false;
    }
    job->transfer->references++;
    cross_sites(cross)[site].must_decide = true;
    return true;
}

void
cross_preload_stage(struct cross *cross, uint32_t source, uint32_t target,
                    struct cross_export *exports, uint32_t count)
{
    struct job job = {.cross = cross,
                      .source = source,
                      .target = target,
                      .exports = exports,
                      .export_count = count};
    bool is_preloaded;

    if (source == target ||
        (count == 0 && cross_keys(cross)[source].bytes < PRELOAD_SEND_BYTES) ||
        !fetch_piece(&job, PRELOAD_COMPLETE, count))
        return;
    job.transfer = transfer_of(&job);
    is_preloaded = job.transfer != NULL && run_transfer(&job);
    if (count == 0 || !cross_is_running(cross)) return;
    if (is_preloaded) {
        export_source(&job,
                      claim_decision(&job) ? EXCERPT_REFERENCE : EXCERPT_BOTH,
                      job.transfer->id, count);
    } else {
        cross_stage(cross, exports, count);
    }
}

/* After a failure the target may be out of reach, so they are left to expire.
 */
void
cross_preload_end(struct cross *cross)
{
    enum cross_ending ending = cross->ending;
    struct job job = {.cross = cross};

    if (cross->is_cancelled ||
        (ending != CROSS_RUNNING &&
         (ending != CROSS_ANSWERED ||
          request_was_refused(buf_bytes(&cross->verdict)))))
        return;
    cross->ending = CROSS_RUNNING;
    for (uint32_t i = 0; i < CROSS_COUNT(transfer, cross->transfers); i++) {
        job.transfer = &CROSS_ITEMS(transfer, cross->transfers)[i];
        for (job.target = 0; job.target < cross->key_set.count; job.target++) {
            if (cross->key_set.keys[job.target].hash ==
                job.transfer->target_hash)
                drop(&job);
        }
    }
    cross->ending = ending;
}
