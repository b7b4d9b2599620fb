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
    uint64_t user_count, kept_users;  /* of the backup; not applied */
    uint64_t lost_rules, lost_indexes, lost_users;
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
    if (bytes_equal(item->element.name, BYTES_LIT(BACKUP_AUX_RULE)) ||
        bytes_equal(item->element.name, BYTES_LIT(BACKUP_AUX_SETTING)))
        return keep_line(restore, &restore->rules, item->element.value);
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
has_only_rights(struct bytes name, struct bytes rules)
{
    return bytes_equal(name, BYTES_LIT("default")) &&
           user_rules_has(rules, BYTES_LIT("nopass"));
}

static bool
set_user(struct restore *restore, struct bytes name, struct bytes rules)
{
    bool keeps_passwords = has_only_rights(name, rules);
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

/* Return why the user must stay as the ring has it, or NULL. `ours` is NULL if
 * the ring lacks the user. An unchanged default user counts as absent, but a
 * requirepass is never replaced. */
static const char *
find_obstacle(struct restore *restore, struct bytes name, struct bytes rules,
              const struct bytes *ours)
{
    static const char exists[] =
        "the ring has it with other rules or passwords";
    const char *obstacle = NULL;
    redisReply *state;

    if (ours != NULL && bytes_equal(name, BYTES_LIT("default")) &&
        user_rules_equal(*ours, BYTES_LIT(USER_RULES_OPEN)))
        return NULL;
    if (ours != NULL && !has_only_rights(name, rules)) return exists;
    state = pipeline_try(
        &restore->import.ring, PIPELINE_ANY_DB,
        PIPELINE_WORDS(BYTES_LIT("KULA.BACKUP"), BYTES_LIT("USER"), name));
    if (bytes_is_nocase(value_bytes(state), "defined")) {
        obstacle = exists;
    } else if (state == NULL || state->type == REDIS_REPLY_ERROR) {
        obstacle = "the node refuses KULA.BACKUP USER, which tells whether its "
                   "access was revoked";
        restore->lost_users++;
    } else if (ours == NULL && !bytes_is_nocase(value_bytes(state), "absent")) {
        obstacle =
            "the ring has deleted it, or replaced its users with ACL LOAD";
    }
    freeReplyObject(state);
    return obstacle;
}

static bool
restore_user(struct restore *restore, struct bytes name, struct bytes rules,
             const redisReply *existing)
{
    const char *obstacle;
    struct bytes ours;
    bool exists = user_rules_find(existing, name, &ours);

    if (restore->import.ctl->replaces_users)
        return set_user(restore, name, rules);
    if (exists && user_rules_equal(ours, rules)) return true;
    obstacle = find_obstacle(restore, name, rules, exists ? &ours : NULL);
    if (obstacle == NULL) return set_user(restore, name, rules);
    restore->kept_users++;
    meter_note("did not restore user %.*s without --replace-users: %s",
               (int)name.size, name.data, obstacle);
    return restore->import.failure.code == CTL_OK;
}

/* This connection's user comes last, since it may lose its rights. */
static bool
set_users(struct restore *restore)
{
    const struct ctl *ctl = restore->import.ctl;
    struct bytes own = bytes_str(ctl->user != NULL ? ctl->user : "default");
    redisReply *existing =
        restore->user_count == 0 || ctl->replaces_users
            ? NULL
            : pipeline_call(
                  &restore->import.ring, PIPELINE_ANY_DB,
                  PIPELINE_WORDS(BYTES_LIT("ACL"), BYTES_LIT("LIST")));
    bool is_ok = restore->import.failure.code == CTL_OK;

    for (int round = 0; round < 2; round++) {
        struct wire_reader lines = wire_reader(buf_bytes(&restore->users));

        while (is_ok && !wire_is_done(&lines)) {
            struct bytes rules = wire_bytes(&lines),
                         name = ascii_take_until(&rules, ' ');

            if (bytes_equal(name, own) == (round == 1))
                is_ok = restore_user(restore, name, rules, existing);
        }
    }
    freeReplyObject(existing);
    return is_ok;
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

static bool
load_keys(struct import *import, const char *path)
{
    uint64_t skipped;

    import_count_evictions(import);
    if (!import_read_backup(import, path, loader_add, &import->loader) ||
        !loader_flush(&import->loader))
        return false;
    import_note_evictions(import);
    skipped = import->skipped.total + import->loader.other_problems;
    return skipped == 0 ||
           failure_set(&import->failure, CTL_NEGATIVE,
                       "the ring refused %" PRIu64 " keys or libraries",
                       skipped);
}

static void
add_lack(struct buf *text, uint64_t count, const char *what)
{
    if (count > 0)
        buf_must_printf(text, "%s without %" PRIu64 " of its %s",
                        text->used > 0 ? ", and" : "", count, what);
}

static bool
check_complete(struct restore *restore)
{
    struct buf text = {0};

    add_lack(&text, restore->lost_rules, "rules and settings");
    add_lack(&text, restore->lost_indexes, "search indexes");
    add_lack(&text, restore->lost_users, "users");
    if (restore->import.are_evictions_unknown)
        buf_must_printf(&text, "%s the nodes may have evicted keys",
                        text.used > 0 ? ", and" : "");
    if (restore->import.evictions > 0)
        buf_must_printf(
            &text,
            "%s the nodes evicted keys; raise maxmemory to keep all "
            "of them",
            text.used > 0 ? ", and" : "");
    if (text.used > 0)
        (void)failure_set(&restore->import.failure, CTL_NEGATIVE,
                          "the backup is restored, but%.*s", (int)text.used,
                          text.data);
    buf_deinit(&text);
    return restore->import.failure.code == CTL_OK;
}

static bool
load_backup(struct restore *restore, const char *path)
{
    struct import *import = &restore->import;

    /* The file first, so that nobody empties a ring for a bad one. */
    if (!check_backup(restore, path) || !import_open_ring(import)) return false;
    if (!import->was_empty)
        return failure_set(&import->failure, CTL_REFUSED,
                           "the ring is not empty; run FLUSHALL first, or use "
                           "import to merge %s into it",
                           path);
    if (!restore_rules(&import->ring, buf_bytes(&restore->rules),
                       &restore->lost_rules))
        return false;
    if (!load_keys(import, path) || !create_indexes(restore) ||
        !set_users(restore)) {
        meter_note(
            "the ring now has a part of the backup; run FLUSHALL before you "
            "try again");
        return false;
    }
    return check_complete(restore);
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
        json_int(&json, "users_not_restored", (int64_t)restore->kept_users);
        json_int(&json, "expired", (int64_t)import->loader.expired);
        json_int(&json, "elapsed_ms", meter_elapsed_ms(&import->meter));
        json_finish(&json);
    } else {
        buf_must_printf(&out, import->ctl->is_dry_run ? "Would restore "
                                                      : "Restored ");
        tally_write(&import->loader.tally, &out);
        buf_must_printf(
            &out, ".\nUsers: %" PRIu64 ". Left out as expired: %" PRIu64 ".\n",
            restore->user_count - restore->kept_users, import->loader.expired);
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

    if (ctl->word_count != 1 || (ctl->keeps_users && ctl->replaces_users))
        return ctl_usage(ctl);
    if (stat(ctl->words[0], &status) != 0)
        return ctl_fail(ctl, CTL_NO_FILE, "%s: %s", ctl->words[0],
                        strerror(errno));
    /* The file is read twice, so a pipe will not do. */
    buf_must_printf(&path, "%s%s%c", ctl->words[0],
                    S_ISREG(status.st_mode) ? "" : "/" BACKUP_FILE, '\0');
    meter_init(&import->meter);
    is_ok = ctl->is_dry_run ? check_backup(&restore, path.data) &&
                                  load_keys(import, path.data)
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
