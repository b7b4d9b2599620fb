/*
 * Copy a running server as an ordinary client.
 *
 *     subscribe --> copy --> follow --signal, quiet--> final pass --> done
 *                            |  ^ ^                        |
 *                        gap v  | +------- a write --------+
 *                            pass
 *
 * A notification only names a key. The key is then read again, so the order and
 * number of notifications do not matter. Of a large collection, only the
 * difference is sent on (patch.h).
 *
 * Notifications can be lost, and FLUSHDB, SWAPDB, XACK and others send none. So
 * the result rests on the final pass. It compares every key of the source, then
 * looks for copied keys that it has lost, and copies what differs. Those keys
 * are compared again after a quiet second. One that still differs has either
 * changed in the source, which repeats the pass, or cannot be stored and is
 * skipped.
 *
 * Others may write to the ring, so only keys in the name log can be deleted.
 * An export reports the target's other keys, or deletes them with --prune.
 */
#include "ctl/migrate/import.h"

#include "ctl/backup/backup.h"
#include "ctl/migrate/copier.h"
#include "ctl/migrate/cut_over.h"
#include "ctl/migrate/differ.h"
#include "ctl/migrate/libraries.h"
#include "ctl/migrate/name_log.h"
#include "ctl/migrate/notify_setting.h"
#include "ctl/migrate/patch.h"
#include "ctl/migrate/spool.h"
#include "ctl/migrate/subscription.h"
#include "ctl/wait.h"

#include <inttypes.h>
#include <poll.h>

enum {
    IDLE_MS = 20,
    CHECK_MS = 1000,
    EXPIRY_TOLERANCE_MS = 2000, /* between the source's clock and the ring's */
    REST_MAX_MS = 5000,
    WAITING_MAX = 4096, /* more changed keys do not wait for the rest to end */
    VERIFY_MS = 5000,
    VERIFY_REST_FACTOR = 100,
    AUDIT_MS = 15 * 1000,
    AUDIT_REST_FACTOR = 20,
    NAMES_SLACK_BYTES = 16 * 1024 * 1024,
    KEPT_PERCENT_MIN = 95,
    SUSPECT_BYTES_MAX = 16 * 1024 * 1024,
};

struct scan_import {
    struct import *import;
    struct source *source;
    struct subscription subscription;
    struct notify_setting setting;
    struct libraries libraries;
    struct name_log names; /* of the keys that were copied */
    uint64_t names_bytes;  /* its size after the last renewal */
    struct loader loader;  /* for all but the first copy of a key */
    struct patcher patcher;
    struct key_list assumed;
    int64_t verify_ms;  /* when those lists are read whole */
    int64_t due_ms;     /* of the next copy of changed keys */
    int64_t applied_ms; /* the ring has the changes announced until then */
    int64_t heard_ms, deadline_ms;
    int64_t checked_ms;    /* of the last periodic check of the source */
    int64_t quiet_from_ms; /* a silent write was found then */
    uint64_t gaps;         /* that a pass has covered */
    uint64_t upheavals;    /* of the source, that count among the gaps */
    uint32_t renewals;     /* of the setting, likewise */
    int64_t audit_ms; /* of the next pass, if the setting cannot be watched */

    /* the pass */
    struct differ differ;
    bool is_final, is_void; /* void: the source took a write meanwhile */
    uint64_t writes, compared;
    struct key_list differing; /* of the current batch */
    struct key_list suspects;  /* repaired, and not yet compared again */
    struct buf fingerprints;   /* of the suspects */
    uint32_t rechecked;
};

static bool
has_failed(const struct scan_import *scan)
{
    return scan->import->failure.code != CTL_OK;
}

/* ---- copying ---- */

/* Deletions stay queued until the check has vouched for the reads. */
static bool
copy_keys(struct scan_import *scan, struct loader *loader,
          const struct key_name *keys, uint32_t count)
{
    const struct import *import = scan->import;
    struct copier copier = {.source = scan->source,
                            .loader = loader,
                            .deletes = loader == &scan->loader,
                            .context = scan->patcher.shadows};

    if (import->ctl->is_following) {
        if (!name_log_add(&scan->names, keys, count)) return false;
        copier.observe = shadows_observe;
        for (uint32_t i = 0; i < count; i++)
            shadows_forget(scan->patcher.shadows, keys[i]);
    }
    return copier_run(&copier, keys, count, NULL) &&
           source_check_history(scan->source) && loader_flush(loader);
}

static bool
copy_again(void *context, const struct key_name *keys, uint32_t count)
{
    struct scan_import *scan = context;

    return copy_keys(scan, &scan->loader, keys, count);
}

static bool
patch_or_copy(void *context, const struct key_name *keys, uint32_t count)
{
    struct scan_import *scan = context;
    struct key_list rest = {0};
    bool is_ok = name_log_add(&scan->names, keys, count) &&
                 patch_keys(&scan->patcher, keys, count, &rest) &&
                 fetch_each(&rest, copy_again, scan);

    key_list_deinit(&rest);
    return is_ok;
}

static bool
note_lifetime(void *context, const struct pipeline_step *step,
              redisReply **reply)
{
    enum { NO_EXPIRY = -1 };
    struct scan_import *scan = context;
    int64_t left_ms = value_number(*reply);

    (void)step;
    if (left_ms == NO_EXPIRY || left_ms > EXPIRY_TOLERANCE_MS) {
        scan->quiet_from_ms = wait_now_ms();
        if (scan->is_final) scan->is_void = true;
    }
    return true;
}

/* A replica announces expiry and DEL alike. The change was a write if the
 * ring's copy is not about to expire. */
static bool
copy_changed(void *context, const struct key_name *keys, uint32_t count)
{
    struct scan_import *scan = context;
    struct pipeline *ring = &scan->import->ring;
    uint32_t i;

    for (i = 0; i < count && scan->subscription.is_replica; i++) {
        if (keys[i].db < ring->db_count)
            pipeline_add(ring, (uint32_t)keys[i].db, 0,
                         PIPELINE_WORDS(BYTES_LIT("PTTL"), keys[i].name));
    }
    return pipeline_run(ring, RETRY_REST, note_lifetime, scan) &&
           patch_or_copy(scan, keys, count);
}

/* Frees the list. */
static void
copy_list(struct scan_import *scan, struct key_list *list, bool reads_ends)
{
    scan->patcher.reads_ends = reads_ends;
    (void)fetch_each(list, copy_changed, scan);
    scan->patcher.reads_ends = false;
    scan->import->recopied += list->count;
    key_list_deinit(list);
}

/* Pushes and a trim can replace a list with one that has the same ends. */
static void
verify_lists(struct scan_import *scan)
{
    int64_t start_ms = wait_now_ms();

    if (start_ms < scan->verify_ms && scan->assumed.bytes < SUSPECT_BYTES_MAX)
        return;
    (void)fetch_each(&scan->assumed, patch_or_copy, scan);
    key_list_clear(&scan->assumed);
    scan->verify_ms =
        start_ms + VERIFY_MS + VERIFY_REST_FACTOR * (wait_now_ms() - start_ms);
}

/* Afterwards the source rests for as long as this took. Meanwhile the changes
 * of a hot key add up to one copy, and a scan makes progress. */
static bool
copy_changes(struct scan_import *scan)
{
    int64_t heard_ms = subscription_state(&scan->subscription).heard_ms;
    struct changed_keys changed = subscription_take(&scan->subscription);
    int64_t start_ms = wait_now_ms();

    copy_list(scan, &changed.others, false);
    copy_list(scan, &changed.at_ends, scan->source->is_kula);
    scan->applied_ms = heard_ms;
    scan->due_ms =
        wait_now_ms() +
        (int64_t)min_u64((uint64_t)(wait_now_ms() - start_ms), REST_MAX_MS);
    verify_lists(scan);
    return !has_failed(scan);
}

static bool
copy_due_changes(struct scan_import *scan)
{
    return wait_now_ms() < scan->due_ms || copy_changes(scan);
}

static bool
copy_listed(void *context, const struct key_name *keys, uint32_t count)
{
    struct scan_import *scan = context;
    struct import *import = scan->import;

    meter_show(&import->meter, "copying: %" PRIu64 " keys",
               tally_keys(&import->loader.tally));
    return copy_keys(scan, &import->loader, keys, count) &&
           (!import->ctl->is_following || copy_due_changes(scan));
}

/* ---- a ring that may have lost data ---- */

struct census {
    const struct scan_import *scan;
    uint64_t copied, kept;
};

/* The target is asked last, because a key may expire meanwhile. */
static bool
count_kept(void *context, const struct key_name *keys, uint32_t count)
{
    enum source_place copies[FETCH_KEYS_MAX], originals[FETCH_KEYS_MAX];
    struct census *census = context;

    if (!source_locate(census->scan->source, keys, count, originals) ||
        !source_locate(census->scan->import->target, keys, count, copies))
        return false;
    for (uint32_t i = 0; i < count; i++) {
        if (copies[i] != SOURCE_PRESENT) continue;
        census->copied++;
        census->kept += originals[i] == SOURCE_PRESENT;
    }
    return true;
}

/* If the ring has come back without its data, the target has the only copy.
 * Every key that a pass could delete counts. */
static bool
has_kept_keys(void *context)
{
    struct scan_import *scan = context;
    struct census census = {.scan = scan};

    if (scan->import->ctl->prunes
            ? !source_scan(scan->import->target, count_kept, &census)
            : !name_log_each(&scan->names, count_kept, &census))
        return false;
    meter_note("the ring has %" PRIu64 " of %" PRIu64 " keys of the target",
               census.kept, census.copied);
    return 100 * census.kept >= KEPT_PERCENT_MIN * census.copied;
}

/* A supervisor may rerun an export that has stopped for that reason. */
static bool
check_pruning(struct scan_import *scan)
{
    struct import *import = scan->import;

    return !import->ctl->prunes || import->ctl->is_forced ||
           import->was_empty || has_kept_keys(scan) ||
           failure_set(&import->failure, CTL_REFUSED,
                       "--prune would delete more than %d%% of the target's "
                       "keys; if the ring has lost no data, add --force",
                       100 - KEPT_PERCENT_MIN);
}

/* ---- waiting ---- */

/* Pause briefly. Fail if the subscription has been silent for too long. */
static bool
pause_briefly(struct scan_import *scan)
{
    struct subscription_state state = subscription_state(&scan->subscription);

    if (state.heard_ms != scan->heard_ms) {
        scan->heard_ms = state.heard_ms;
        scan->deadline_ms = pipeline_deadline_ms(scan->import->ctl);
    }
    if (!state.is_connected && wait_now_ms() > scan->deadline_ms)
        return failure_set(&scan->import->failure, CTL_NO_CONNECTION,
                           "gave up on the source: cannot subscribe to its "
                           "notifications again");
    (void)poll(NULL, 0, IDLE_MS);
    return true;
}

/* A target that has restarted may have lost keys that were compared already.
 * It is pinned, so any command finds that out. */
static bool
check_target(const struct scan_import *scan)
{
    struct source *target = scan->import->target;

    if (target != NULL)
        freeReplyObject(pipeline_try(&target->pipeline, PIPELINE_ANY_DB,
                                     PIPELINE_WORDS(BYTES_LIT("PING"))));
    if (target != NULL && target->is_kula) return source_check_history(target);
    return !has_failed(scan);
}

/* The source remembers only one earlier replication ID, so each failover has to
 * be seen. A renewed setting counts as a gap one check later, when all nodes of
 * a ring have it. */
static bool
watch_source(struct scan_import *scan)
{
    if (wait_now_ms() - scan->checked_ms < CHECK_MS) return true;
    scan->checked_ms = wait_now_ms();
    if (!source_check_history(scan->source) || !check_target(scan))
        return false;
    scan->subscription.is_replica = scan->source->is_replica;
    if (scan->upheavals != scan->source->upheavals ||
        scan->renewals != scan->setting.changes)
        subscription_note_gap(&scan->subscription);
    scan->upheavals = scan->source->upheavals;
    scan->renewals = scan->setting.changes;
    return notify_setting_renew(&scan->setting);
}

/* A pass after a gap gives way to the final one. */
static bool
is_pass_valid(struct scan_import *scan)
{
    struct subscription_state state = subscription_state(&scan->subscription);

    if (scan->is_final
            ? state.writes != scan->writes || state.gaps != scan->gaps
            : cut_over_requested_ms() != 0)
        scan->is_void = true;
    return !scan->is_void;
}

/* Read the notifications up to a time, and copy their keys. */
static bool
catch_up(struct scan_import *scan, int64_t until_ms)
{
    while (subscription_state(&scan->subscription).heard_ms <= until_ms) {
        if (!is_pass_valid(scan) || !pause_briefly(scan)) return false;
    }
    return copy_changes(scan) && is_pass_valid(scan);
}

/* ---- passes; false means a failure, or else that the pass is void ---- */

static void
note_difference(void *context, const struct difference *difference)
{
    struct scan_import *scan = context;

    if (difference->is_unsupported) {
        (void)key_report_add(&scan->import->skipped, "skipped", difference->key,
                             difference->reason);
        return;
    }
    key_list_add(&scan->differing, difference->key);
    if (!scan->is_final) return;
    key_list_add(&scan->suspects, difference->key);
    buf_must_add(&scan->fingerprints, &difference->fingerprint,
                 sizeof(difference->fingerprint));
}

static void
note_lasting_difference(void *context, const struct difference *difference)
{
    struct scan_import *scan = context;
    const uint64_t *fingerprints = (void *)scan->fingerprints.data;

    if (fingerprints[scan->rechecked + difference->index] !=
        difference->fingerprint) {
        scan->is_void = true;
        scan->quiet_from_ms = wait_now_ms();
    } else {
        (void)key_report_add(
            &scan->import->skipped, "skipped", difference->key,
            scan->import->target != NULL
                ? "the target does not keep the value that was copied"
                : "the ring does not keep the value that was copied");
    }
}

static bool
recheck_some(void *context, const struct key_name *keys, uint32_t count)
{
    struct scan_import *scan = context;
    struct differ differ = scan->differ;

    differ.report = note_lasting_difference;
    if (!differ_values(&differ, keys, count)) return false;
    scan->rechecked += count;
    return is_pass_valid(scan);
}

static void
forget_suspects(struct scan_import *scan)
{
    key_list_clear(&scan->suspects);
    scan->fingerprints.used = 0;
    scan->rechecked = 0;
}

static bool
recheck(struct scan_import *scan)
{
    bool is_ok = scan->suspects.count == 0 ||
                 (catch_up(scan, wait_now_ms() + CUT_OVER_QUIET_MS) &&
                  fetch_each(&scan->suspects, recheck_some, scan));

    forget_suspects(scan);
    return is_ok;
}

/* Under writes, every busy key differs. The final pass trusts no shadow. */
static bool
repair(struct scan_import *scan, uint32_t compared)
{
    bool is_ok = fetch_each(&scan->differing,
                            scan->is_final ? copy_again : patch_or_copy, scan);

    scan->import->repaired += scan->differing.count;
    key_list_clear(&scan->differing);
    scan->compared += compared;
    meter_show(&scan->import->meter,
               "%s: checked %" PRIu64 " names, repaired %" PRIu64 " keys",
               scan->is_final ? "cutting over" : "comparing", scan->compared,
               scan->import->repaired);
    return is_ok && copy_due_changes(scan) && is_pass_valid(scan) &&
           (scan->suspects.bytes < SUSPECT_BYTES_MAX || recheck(scan));
}

static bool
repair_values(void *context, const struct key_name *keys, uint32_t count)
{
    struct scan_import *scan = context;

    return differ_values(&scan->differ, keys, count) && repair(scan, count);
}

static bool
repair_extra_keys(void *context, const struct key_name *keys, uint32_t count)
{
    struct scan_import *scan = context;

    if (!differ_extra_keys(&scan->differ, keys, count)) return false;
    if (scan->differing.count == 0) return repair(scan, count);
    scan->source->checked_ms = 0; /* a recent check is not enough to delete */
    if (!source_check_history(scan->source)) return false;
    /* A replica whose full resync broke is empty, but still has the old ID. */
    if (scan->source->is_link_down)
        return failure_set(&scan->import->failure, CTL_REFUSED,
                           "the source lacks keys that were copied, and its "
                           "link to its primary is down; the ring keeps them");
    return repair(scan, count);
}

struct extra_search {
    struct scan_import *scan;
    struct source target;
};

static bool
report_extra_keys(void *context, const struct key_name *keys, uint32_t count)
{
    enum source_place places[FETCH_KEYS_MAX], copies[FETCH_KEYS_MAX];
    struct extra_search *search = context;
    struct scan_import *scan = search->scan;

    /* The target is asked last, because a key may expire meanwhile. */
    if (!source_locate(scan->source, keys, count, places) ||
        !source_locate(&search->target, keys, count, copies))
        return false;
    for (uint32_t i = 0; i < count; i++) {
        if (places[i] == SOURCE_ABSENT && copies[i] == SOURCE_PRESENT)
            (void)key_report_add(&scan->import->extra, "kept", keys[i],
                                 "only the target has it");
    }
    return is_pass_valid(scan) && scan->import->extra.total < KEY_REPORT_MAX;
}

/* A shared target may have many other keys, and hide them from this user. So
 * the search stops early, and has a connection whose failure is harmless. */
static bool
search_extra_keys(struct scan_import *scan)
{
    const struct ctl *ctl = scan->import->ctl;
    struct extra_search search = {.scan = scan};
    struct failure failure = {0};

    if (source_open_target(&search.target, ctl, &failure))
        (void)source_scan(&search.target, report_extra_keys, &search);
    source_close(&search.target);
    scan->import->is_extra_unknown = failure.code != CTL_OK;
    if (failure.code != CTL_OK)
        meter_note("cannot look for stale keys: %s", failure.text);
    return !has_failed(scan) && is_pass_valid(scan);
}

/* An earlier export may have left keys that the ring has since deleted. */
static bool
check_extra_keys(struct scan_import *scan)
{
    enum { PRINTED_MAX = 20 };
    struct import *import = scan->import;

    if (import->target == NULL || import->was_empty) return true;
    if (import->ctl->prunes)
        return source_scan(import->target, repair_extra_keys, scan);
    key_report_deinit(&import->extra);
    import->extra = (struct key_report){.printed_max = PRINTED_MAX};
    return !scan->is_final || search_extra_keys(scan);
}

/* `state` must have been read before the call. */
static bool
run_pass(struct scan_import *scan, struct subscription_state state,
         bool is_final)
{
    struct import *import = scan->import;

    import->passes++;
    scan->is_final = is_final;
    scan->is_void = false;
    scan->writes = state.writes;
    scan->gaps = state.gaps;
    scan->compared = 0;
    forget_suspects(scan);
    return source_check_history(scan->source) &&
           source_scan(scan->source, repair_values, scan) &&
           name_log_each(&scan->names, repair_extra_keys, scan) &&
           check_extra_keys(scan) && recheck(scan) &&
           source_check_history(scan->source) &&
           libraries_copy(&scan->libraries, scan->source, &import->loader);
}

static bool
log_names(void *context, const struct key_name *keys, uint32_t count)
{
    struct scan_import *scan = context;

    return name_log_add(&scan->names, keys, count) && repair(scan, count);
}

/* Replace the name log with the source's names, once no other logged key has a
 * copy. The scan can miss a key that changes, but its notification logs it. */
static void
renew_names(struct scan_import *scan)
{
    uint64_t mark = name_log_mark(&scan->names);

    scan->is_final = scan->is_void = false;
    scan->compared = 0;
    if (source_scan(scan->source, log_names, scan) &&
        name_log_each(&scan->names, repair_extra_keys, scan) &&
        catch_up(scan, wait_now_ms()) &&
        scan->upheavals == scan->source->upheavals &&
        subscription_state(&scan->subscription).gaps == scan->gaps)
        (void)name_log_drop_before(&scan->names, mark);
    scan->names_bytes = scan->names.size;
}

/* ---- following ---- */

static bool
is_quiet(const struct scan_import *scan, struct subscription_state state)
{
    return state.is_connected &&
           state.heard_ms >= state.write_ms + CUT_OVER_QUIET_MS &&
           state.heard_ms >= scan->quiet_from_ms + CUT_OVER_QUIET_MS;
}

static bool
try_cut_over(struct scan_import *scan, struct subscription_state state)
{
    uint32_t changes = scan->setting.changes;

    if (!notify_setting_renew(&scan->setting) ||
        !source_check_history(scan->source))
        return false;
    if (scan->setting.changes != changes ||
        import_awaits_link(scan->import, scan->source->is_link_down)) {
        scan->quiet_from_ms = wait_now_ms();
        return false;
    }
    if (!copy_changes(scan) || !is_quiet(scan, state)) return false;
    meter_note("comparing all keys; keep the writers stopped");
    if (run_pass(scan, state, true) && catch_up(scan, wait_now_ms()) &&
        source_check_history(scan->source))
        return true;
    if (!has_failed(scan))
        meter_note("the source still takes writes; the comparison will start "
                   "again");
    return false;
}

/* Without CONFIG, only a comparison shows that notifications have stopped. */
static void
audit(struct scan_import *scan, struct subscription_state state)
{
    int64_t start_ms = wait_now_ms();

    (void)run_pass(scan, state, false);
    scan->audit_ms = wait_now_ms() + AUDIT_MS +
                     AUDIT_REST_FACTOR * (wait_now_ms() - start_ms);
}

static void
show_lag(struct scan_import *scan, struct subscription_state state,
         bool is_cutting_over)
{
    meter_show(&scan->import->meter,
               "%s: lag %u keys, %.1f s; %" PRIu64 " changes copied%s",
               is_cutting_over ? "cutting over" : "following", state.waiting,
               (double)(wait_now_ms() - scan->applied_ms) / 1000,
               scan->import->recopied,
               is_cutting_over && !is_quiet(scan, state)
                   ? "; the source still takes writes"
                   : "");
}

static void
follow(struct scan_import *scan)
{
    struct import *import = scan->import;

    if (!check_extra_keys(scan)) return;
    scan->names_bytes = scan->names.size;
    scan->audit_ms = wait_now_ms() + AUDIT_MS;
    cut_over_offer(&import->meter, tally_keys(&import->loader.tally));
    while (!has_failed(scan) && pause_briefly(scan) && watch_source(scan)) {
        int64_t requested_ms = cut_over_requested_ms();
        struct subscription_state state =
            subscription_state(&scan->subscription);

        if (requested_ms != 0 && state.heard_ms > requested_ms &&
            is_quiet(scan, state)) {
            if (try_cut_over(scan, state)) return;
        } else if (requested_ms == 0 && state.is_connected &&
                   state.gaps != scan->gaps) {
            meter_note("notifications were lost; comparing all keys");
            (void)run_pass(scan, state, false);
        } else if (requested_ms == 0 && state.is_connected &&
                   !scan->setting.is_managed &&
                   wait_now_ms() >= scan->audit_ms) {
            audit(scan, state);
        } else if (requested_ms == 0 && state.is_connected &&
                   !scan->source->is_link_down &&
                   scan->names.size >
                       2 * scan->names_bytes + NAMES_SLACK_BYTES) {
            renew_names(scan);
        } else if (state.waiting >= WAITING_MAX ? copy_changes(scan)
                                                : copy_due_changes(scan)) {
            show_lag(scan, state, requested_ms != 0);
        }
    }
}

/* ---- starting ---- */

/* Each copy would cause a notification, and so another copy. A ring that was
 * restored from copied directories has the same ids, at other addresses. */
static bool
check_rings_differ(struct scan_import *scan)
{
    const struct gather *theirs = &scan->source->pipeline.members;
    uint32_t i;

    for (i = 0; i < theirs->count; i++) {
        const struct gathered *node = &theirs->nodes[i];
        const struct gathered *ours =
            gather_by_number(&scan->import->ring.members, node->number);

        if (ours != NULL && !strcmp(ours->address, node->address) &&
            value_is(ours->row, "id", value_text(node->row, "id")))
            return failure_set(&scan->import->failure, CTL_USAGE,
                               "the %s is a node of this ring",
                               scan->import->target != NULL ? "target"
                                                            : "source");
    }
    return true;
}

static bool
prepare_following(struct scan_import *scan)
{
    struct import *import = scan->import;

    scan->applied_ms = wait_now_ms();
    scan->source->context = scan;
    if (import->target != NULL) scan->source->has_kept_keys = has_kept_keys;
    if (!check_pruning(scan) ||
        !name_log_open(&scan->names, &import->failure) ||
        !subscription_start(&scan->subscription, &scan->source->pipeline) ||
        !notify_setting_enable(&scan->setting, scan->source,
                               import->ctl->is_forced))
        return false;
    scan->renewals = scan->setting.changes;
    return true;
}

static bool
copy_all(struct scan_import *scan)
{
    return source_scan(scan->source, copy_listed, scan) &&
           source_check_history(scan->source);
}

/* A scan can miss or repeat an element that moves between keys. Whoever asks
 * for the method by name accepts that. */
static void
copy_once(struct scan_import *scan)
{
    struct import *import = scan->import;
    bool must_be_exact =
        import->ctl->method == METHOD_AUTO && !import->ctl->is_dry_run;
    uint64_t mark;

    if (must_be_exact && import->target != NULL) {
        if (backup_read_keys(import->ctl, spool_directory(), loader_add,
                             &import->loader, &import->failure))
            (void)loader_flush(&import->loader);
        return;
    }
    mark = import_mark_changes(scan->source);
    if (!copy_all(scan) ||
        (mark != 0 && import_mark_changes(scan->source) == mark))
        return;
    import->is_inexact = must_be_exact;
    meter_note("the source %s during the scan, so the copy may not be from one "
               "instant; use --follow%s",
               mark != 0 ? "changed or was saved"
                         : "does not tell whether it changed",
               must_be_exact ? ", or accept that with --method scan" : "");
}

bool
scan_import_run(struct import *import, struct source *source)
{
    bool is_following = import->ctl->is_following;
    struct scan_import scan = {
        .import = import,
        .source = source,
        .loader = {.ring = &import->ring,
                   .skipped = &import->skipped,
                   .target = import->target},
        .patcher = {.source = source,
                    .ring = &import->ring,
                    .assumed = &scan.assumed,
                    .shadows = shadows_new()},
        .differ = {.ring = &import->ring,
                   .source = source,
                   .target = import->target,
                   .covers_deliveries = true,
                   .report = note_difference,
                   .context = &scan},
    };

    if (check_rings_differ(&scan) && source_pin(source) &&
        (!is_following || prepare_following(&scan)) &&
        libraries_copy(&scan.libraries, source, &import->loader)) {
        if (!is_following) {
            copy_once(&scan);
        } else if (copy_all(&scan)) {
            follow(&scan);
        }
    }
    import->loader.other_problems += scan.loader.other_problems;
    subscription_stop(&scan.subscription);
    cut_over_clean_up();
    source->has_kept_keys = NULL;
    source->context = NULL;
    shadows_free(scan.patcher.shadows);
    name_log_close(&scan.names);
    libraries_deinit(&scan.libraries);
    loader_deinit(&scan.loader);
    key_list_deinit(&scan.assumed);
    key_list_deinit(&scan.differing);
    key_list_deinit(&scan.suspects);
    buf_deinit(&scan.fingerprints);
    return check_target(&scan);
}
