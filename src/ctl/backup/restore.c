/*
 * The verb restore: an import of a backup's file into an empty ring. Its
 * rules come before the keys, and its search indexes and users after them.
 */
#include "ctl/backup/backup.h"

#include "base/ascii.h"
#include "bus/wire.h"
#include "ctl/backup/restore_rules.h"
#include "ctl/migrate/import.h"
#include "ctl/migrate/index_command.h"
#include "ctl/migrate/user_rules.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>

enum { LINES_BYTES_MAX = 128 * 1024 * 1024 }; /* above any ring's catalog */

struct restore {
    struct import import;
    bool is_backup;
    struct buf users, rules, indexes; /* their lines, each with its length */
    uint64_t user_count, rule_count, lost_indexes;
};

/* ---- The file ---- */

static bool
keep_line(struct restore *restore, struct buf *lines, struct bytes line)
{
    if (lines->used + line.size > LINES_BYTES_MAX)
        return failure_set(&restore->import.failure, CTL_DAMAGED,
                           "the backup has too many users, rules or indexes");
    wire_put_bytes(lines, line);
    return true;
}

static bool
note_item(void *context, const struct rdb_item *item)
{
    struct restore *restore = context;

    if (item->kind != RDB_AUX) return true;
    restore->is_backup |=
        bytes_equal(item->element.name, BYTES_LIT(BACKUP_AUX_TIME));
    if (bytes_equal(item->element.name, BYTES_LIT(BACKUP_AUX_RULE))) {
        restore->rule_count++;
        return keep_line(restore, &restore->rules, item->element.value);
    }
    if (bytes_equal(item->element.name, BYTES_LIT(BACKUP_AUX_INDEX)))
        return keep_line(restore, &restore->indexes, item->element.value);
    if (!bytes_equal(item->element.name, BYTES_LIT(BACKUP_AUX_USER)))
        return true;
    restore->user_count++;
    return keep_line(restore, &restore->users, item->element.value);
}

static bool
check_backup(struct restore *restore, const char *path)
{
    return import_read_backup(&restore->import, path, note_item, restore) &&
           (restore->is_backup ||
            failure_set(&restore->import.failure, CTL_DAMAGED,
                        "%s was not written by kula-ctl backup; use import",
                        path));
}

/* ---- Users ---- */

/* For the default user, `nopass` stands for the requirepass of the old ring.
 * Setting it would remove the password of this one. */
static bool
set_user(struct restore *restore, struct bytes name, struct bytes rules)
{
    bool keeps_passwords = bytes_equal(name, BYTES_LIT("default")) &&
                           user_rules_has(rules, BYTES_LIT("nopass"));
    struct pipeline *ring = &restore->import.ring;
    redisReply *reply = user_rules_set(
        ring, name,
        keeps_passwords ? "resetkeys resetchannels alldbs -@all clearselectors"
                        : "reset",
        rules, keeps_passwords ? "nopass" : "");

    if (reply != NULL) (void)pipeline_expect(ring, reply, REDIS_REPLY_STATUS);
    freeReplyObject(reply);
    return restore->import.failure.code == CTL_OK;
}

static bool
restore_user(struct restore *restore, struct bytes name, struct bytes rules)
{
    redisReply *reply;
    bool is_missing;

    if (!restore->import.ctl->keeps_users)
        return set_user(restore, name, rules);
    reply = pipeline_call(
        &restore->import.ring, PIPELINE_ANY_DB,
        PIPELINE_WORDS(BYTES_LIT("ACL"), BYTES_LIT("GETUSER"), name));
    if (reply == NULL) return false;
    is_missing = reply->type == REDIS_REPLY_NIL;
    freeReplyObject(reply);
    return !is_missing || set_user(restore, name, rules);
}

/* This connection's user comes last, since it may lose its rights. */
static bool
set_users(struct restore *restore)
{
    const char *user = restore->import.ctl->user;
    struct bytes own = bytes_str(user != NULL ? user : "default");

    for (int round = 0; round < 2; round++) {
        struct wire_reader lines = wire_reader(buf_bytes(&restore->users));

        while (!wire_is_done(&lines)) {
            struct bytes rules = wire_bytes(&lines),
                         name = ascii_take_until(&rules, ' ');

            if (bytes_equal(name, own) == (round == 1) &&
                !restore_user(restore, name, rules))
                return false;
        }
    }
    return true;
}

/* ---- Search indexes ---- */

static bool
create_indexes(struct restore *restore)
{
    struct wire_reader lines = wire_reader(buf_bytes(&restore->indexes));
    struct import *import = &restore->import;

    while (!wire_is_done(&lines) && import->failure.code == CTL_OK) {
        struct bytes words = wire_bytes(&lines);
        enum index_creation result = index_command_run(&import->ring, words);

        if (result == INDEX_EXISTED) index_command_note_kept(words);
        restore->lost_indexes += result == INDEX_REFUSED;
    }
    return import->failure.code == CTL_OK;
}

/* ---- The verb ---- */

/* `evictions` may be NULL. */
static bool
load_keys(struct import *import, const char *path, int64_t *evictions)
{
    int64_t before = import_count_evictions(import);
    uint64_t skipped;

    if (!import_read_backup(import, path, loader_add, &import->loader) ||
        !loader_flush(&import->loader))
        return false;
    if (evictions != NULL) *evictions = import_count_evictions(import) - before;
    skipped = import->skipped.total + import->loader.other_problems;
    return skipped == 0 ||
           failure_set(&import->failure, CTL_NEGATIVE,
                       "the ring refused %" PRIu64 " keys or libraries",
                       skipped);
}

static bool
load_backup(struct restore *restore, const char *path)
{
    struct import *import = &restore->import;
    int64_t evictions;
    uint64_t rules;

    /* The file first, so that nobody empties a ring for a bad one. */
    if (!check_backup(restore, path) || !import_open_ring(import)) return false;
    if (!import->was_empty)
        return failure_set(&import->failure, CTL_REFUSED,
                           "the ring is not empty; run FLUSHALL first, or use "
                           "import to merge %s into it",
                           path);
    if (!restore_rules(&import->ring, buf_bytes(&restore->rules), &rules))
        return false;
    if (!load_keys(import, path, &evictions) || !create_indexes(restore) ||
        !set_users(restore)) {
        meter_note(
            "the ring now has a part of the backup; run FLUSHALL before you "
            "try again");
        return false;
    }
    if (rules < restore->rule_count)
        return failure_set(&import->failure, CTL_NEGATIVE,
                           "the backup is restored, but without %" PRIu64
                           " of its eviction and compression rules%s",
                           restore->rule_count - rules,
                           evictions > 0 ? ", and the nodes evicted keys" : "");
    if (restore->lost_indexes > 0)
        return failure_set(&import->failure, CTL_NEGATIVE,
                           "the backup is restored, but without %" PRIu64
                           " of its search indexes%s",
                           restore->lost_indexes,
                           evictions > 0 ? ", and the nodes evicted keys" : "");
    return evictions <= 0 ||
           failure_set(&import->failure, CTL_NEGATIVE,
                       "the backup is restored, but the nodes evicted keys; "
                       "raise maxmemory to keep all of them");
}

static void
report(const struct restore *restore)
{
    const struct import *import = &restore->import;
    struct buf out = {0};
    struct json json;

    if (import->ctl->is_json) {
        json_begin(&json, &out, "restore");
        json_bool(&json, "ok", true);
        json_bool(&json, "dry_run", import->ctl->is_dry_run);
        tally_json(&import->loader.tally, &json);
        json_int(&json, "users", (int64_t)restore->user_count);
        json_int(&json, "expired", (int64_t)import->loader.expired);
        json_int(&json, "elapsed_ms", meter_elapsed_ms(&import->meter));
        json_finish(&json);
    } else {
        buf_must_printf(&out, import->ctl->is_dry_run ? "Would restore "
                                                      : "Restored ");
        tally_write(&import->loader.tally, &out);
        buf_must_printf(
            &out, ".\nUsers: %" PRIu64 ". Left out as expired: %" PRIu64 ".\n",
            restore->user_count, import->loader.expired);
    }
    ctl_print(&out);
}

int
restore_run(struct ctl *ctl)
{
    struct restore restore = {
        .import = {.ctl = ctl,
                   .loader = {.skipped = &restore.import.skipped,
                              .knows_indexes = true}}};
    struct import *import = &restore.import;
    struct buf path = {0};
    struct stat status;
    bool is_ok;

    if (ctl->word_count != 1) return ctl_usage(ctl);
    if (stat(ctl->words[0], &status) != 0)
        return ctl_fail(ctl, CTL_NO_FILE, "%s: %s", ctl->words[0],
                        strerror(errno));
    /* The file is read twice, so a pipe will not do. */
    buf_must_printf(&path, "%s%s%c", ctl->words[0],
                    S_ISREG(status.st_mode) ? "" : "/" BACKUP_FILE, '\0');
    meter_init(&import->meter);
    is_ok = ctl->is_dry_run ? check_backup(&restore, path.data) &&
                                  load_keys(import, path.data, NULL)
                            : load_backup(&restore, path.data);
    meter_clear();
    if (is_ok) report(&restore);
    import_deinit(import);
    buf_deinit(&restore.users);
    buf_deinit(&restore.rules);
    buf_deinit(&restore.indexes);
    buf_deinit(&path);
    return is_ok ? CTL_OK
                 : ctl_fail(ctl, import->failure.code, "%s",
                            import->failure.text);
}
