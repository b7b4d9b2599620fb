#include "redis/command/acl/users.h"

#include "base/hash.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "base/printable.h"
#include "bus/wire.h"
#include "cluster/member/catalog.h"
#include "redis/command/acl/rules.h"

#include <stdlib.h>

#define DEFAULT_NAME BYTES_LIT("default")
#define DEFAULT_TEXT BYTES_LIT("on nopass sanitize-payload ~* &* +@all")

enum { REMOVALS_BYTES = 200 }; /* an event has space for these names */

struct user_entry {
    struct user *user;
    struct catalog_record *record; /* a reference to its source */
};

/* ---- lists ---- */

static int
by_name(const void *a, const void *b)
{
    return bytes_compare((*(struct user *const *)a)->name,
                         (*(struct user *const *)b)->name);
}

void
user_list_add(struct user_list *list, struct user *user)
{
    if ((list->count & (list->count + 1)) == 0) {
        list->users = mem_must_array(list->users, 2 * list->count + 2,
                                     sizeof(struct user *));
    }
    list->users[list->count++] = user;
}

const struct user *
user_list_find(const struct user_list *list, struct bytes name)
{
    size_t i;

    for (i = 0; i < list->count; i++)
        if (bytes_equal(list->users[i]->name, name)) return list->users[i];
    return NULL;
}

void
user_list_deinit(struct user_list *list)
{
    while (list->count > 0)
        user_release(list->users[--list->count]);
    mem_free(list->users);
    list->users = NULL;
}

/* ---- the table ---- */

static int
compare_entry(const void *name, const void *entry)
{
    return bytes_compare(*(const struct bytes *)name,
                         ((const struct user_entry *)entry)->user->name);
}

/* The lock is held. */
static const struct user_entry *
find_entry(const struct users *users, struct bytes name)
{
    if (users->count == 0) return NULL;
    return bsearch(&name, users->entries, users->count, sizeof(*users->entries),
                   compare_entry);
}

static void
drop_entry(struct user_entry *entry)
{
    user_release(entry->user);
    catalog_release(entry->record);
}

/* The entries before `first` have been moved or dropped. */
static void
drop_entries(struct users *users, size_t first)
{
    while (users->count > first)
        drop_entry(&users->entries[--users->count]);
    users->count = 0;
    mem_free(users->entries);
    users->entries = NULL;
}

/* Give the entry the user of its record. Return false if that is `old`'s. */
static bool
read_entry(const struct user_entry *old, struct user_entry *entry)
{
    struct wire_reader reader = wire_reader(entry->record->value);
    uint64_t birth = wire_u64(&reader);

    if (old != NULL && bytes_equal(old->record->value, entry->record->value)) {
        entry->user = user_retain(old->user);
        return false;
    }
    entry->user = rules_rebuild(entry->record->name, wire_rest(&reader));
    entry->user->birth = birth;
    return true;
}

/* Both lists are in order of name. Most entries keep their record, and are
 * moved without a look at it. */
static void
rebuild(struct users *users)
{
    size_t count, old = 0;
    struct catalog_record **records =
        catalog_list(users->catalog, CATALOG_USERS, &count);
    struct user_entry *entries =
        mem_must_array(NULL, count + 1, sizeof(*entries));
    bool has_changed = count != users->count;

    for (size_t i = 0; i < count; i++) {
        struct user_entry *same = NULL;

        for (; same == NULL && old < users->count; old++) {
            struct user_entry *entry = &users->entries[old];
            int order =
                entry->record == records[i]
                    ? 0
                    : bytes_compare(entry->record->name, records[i]->name);

            if (order > 0) break;
            if (order == 0) same = entry;
            if (order < 0) drop_entry(entry);
        }
        if (same != NULL && same->record == records[i]) {
            entries[i] = *same;
            catalog_release(records[i]);
            continue;
        }
        entries[i].record = records[i];
        has_changed |= read_entry(same, &entries[i]);
        if (same != NULL) drop_entry(same);
    }
    mem_free(records);
    drop_entries(users, old);
    users->entries = entries;
    users->count = count;
    if (has_changed) atomic_fetch_add(&users->generation, 1);
}

void
users_refresh(struct users *users)
{
    uint64_t generation;

    lock_take(&users->lock);
    generation = catalog_generation(users->catalog);
    if (generation != users->catalog_generation) rebuild(users);
    users->catalog_generation = generation;
    lock_drop(&users->lock);
}

void
users_init(struct users *users, struct catalog *catalog, struct bytes node_name)
{
    *users = (struct users){.catalog = catalog, .node_name = node_name};
    users_refresh(users);
}

void
users_deinit(struct users *users)
{
    drop_entries(users, 0);
    buf_deinit(&users->removals);
}

void
users_set_awaited(struct users *users, bool is_awaited)
{
    lock_take(&users->lock);
    if (is_awaited != atomic_load(&users->is_awaited)) {
        if (!is_awaited)
            atomic_store(&users->arrived_generation,
                         atomic_load(&users->generation) + 1);
        atomic_store(&users->is_awaited, is_awaited);
        atomic_fetch_add(&users->generation, 1);
    }
    lock_drop(&users->lock);
}

void
users_recheck_logins(struct users *users)
{
    lock_take(&users->lock);
    atomic_store(&users->arrived_generation,
                 atomic_load(&users->generation) + 1);
    atomic_fetch_add(&users->generation, 1);
    lock_drop(&users->lock);
}

struct user *
users_find(struct users *users, struct bytes name)
{
    const struct user_entry *entry;
    struct user *user;

    lock_take(&users->lock);
    entry = find_entry(users, name);
    user = entry != NULL ? user_retain(entry->user) : NULL;
    lock_drop(&users->lock);
    return user;
}

struct user *
users_get(struct users *users, struct bytes name)
{
    struct user *user = users_find(users, name);

    if (user != NULL || !bytes_equal(name, DEFAULT_NAME)) return user;
    return rules_rebuild(name, DEFAULT_TEXT);
}

struct user *
users_with_rights(struct users *users, struct bytes name, struct bytes rights)
{
    struct user *user = users_find(users, name);

    if (user != NULL && bytes_equal(user_rights(user), rights)) return user;
    user_release(user);
    return rules_rebuild(name, rights);
}

static bool
has_record(struct users *users, struct bytes name)
{
    struct user *user = users_find(users, name);
    bool has = user != NULL;

    user_release(user);
    return has;
}

bool
users_exists(struct users *users, struct bytes name)
{
    return bytes_equal(name, DEFAULT_NAME) || has_record(users, name);
}

struct user_list
users_list(struct users *users)
{
    struct user_list list = {0};
    size_t i;

    lock_take(&users->lock);
    for (i = 0; i < users->count; i++)
        user_list_add(&list, user_retain(users->entries[i].user));
    lock_drop(&users->lock);
    if (user_list_find(&list, DEFAULT_NAME) == NULL)
        user_list_add(&list, rules_rebuild(DEFAULT_NAME, DEFAULT_TEXT));
    qsort(list.users, list.count, sizeof(struct user *), by_name);
    return list;
}

/* ---- changes ---- */

void
users_put(struct users *users, struct buf *change, const struct user *user,
          int64_t wall_ms)
{
    struct user *old = users_get(users, user->name);
    struct buf value = {0};

    wire_put_u64(&value, old != NULL ? old->birth : user->birth);
    wire_put_raw(&value, buf_bytes(&user->text));
    catalog_put(users->catalog, change, CATALOG_USERS, user->name,
                buf_bytes(&value), wall_ms);
    buf_deinit(&value);
    user_release(old);
}

static void
note_removal(struct users *users, struct bytes name)
{
    if (users->removals.used >= REMOVALS_BYTES) {
        users->more_removed++;
        return;
    }
    if (users->removals.used > 0) buf_must_printf(&users->removals, ", ");
    printable_add_name(&users->removals,
                       bytes_of(name.data, min_u64(name.size, REMOVALS_BYTES)));
}

bool
users_take_removals(struct users *users, struct buf *names)
{
    bool has_any;

    lock_take(&users->change_lock);
    has_any = users->removals.used > 0;
    if (has_any)
        buf_must_add(names, users->removals.data, users->removals.used);
    if (users->more_removed > 0)
        buf_must_printf(names, " and %u more", users->more_removed);
    buf_deinit(&users->removals);
    users->more_removed = 0;
    lock_drop(&users->change_lock);
    return has_any;
}

void
users_delete(struct users *users, struct buf *change, struct bytes name,
             int64_t wall_ms)
{
    /* Another node's files may have removed it first. */
    if (has_record(users, name)) note_removal(users, name);
    catalog_delete(users->catalog, change, CATALOG_USERS, name, wall_ms);
}

/* Redis's CONFIG REWRITE and ACL SAVE write a line that changes nothing. */
static bool
is_redundant(const struct user *user)
{
    return bytes_equal(user->name, DEFAULT_NAME) &&
           bytes_equal(buf_bytes(&user->text), DEFAULT_TEXT);
}

static uint64_t
hash_of(const struct user *user)
{
    return hash_plain(buf_bytes(&user->text));
}

void
users_note_file(struct users *users, struct buf *change,
                const struct user_list *file, int64_t wall_ms)
{
    struct buf value = {0};
    size_t i;

    users->keeps_users = false;
    for (i = 0; i < file->count; i++) {
        wire_put_bytes(&value, file->users[i]->name);
        wire_put_u64(&value, hash_of(file->users[i]));
    }
    catalog_put(users->catalog, change, CATALOG_USER_FILES, users->node_name,
                buf_bytes(&value), wall_ms);
    buf_deinit(&value);
}

void
users_replace(struct users *users, struct buf *change,
              const struct user_list *file, int64_t wall_ms)
{
    struct user_list before = users_list(users);
    size_t i;

    for (i = 0; i < before.count; i++) {
        struct bytes name = before.users[i]->name;

        if (!bytes_equal(name, DEFAULT_NAME) &&
            user_list_find(file, name) == NULL)
            note_removal(users, name);
    }
    user_list_deinit(&before);
    catalog_delete(users->catalog, change, CATALOG_USERS, BYTES_LIT(""),
                   wall_ms);
    for (i = 0; i < file->count; i++)
        users_put(users, change, file->users[i], wall_ms);
    users_note_file(users, change, file, wall_ms);
}

bool
users_commit(struct users *users, const struct buf *change)
{
    if (!catalog_has_room(users->catalog, buf_bytes(change)) ||
        !catalog_merge(users->catalog, buf_bytes(change)))
        return false;
    users_refresh(users);
    return true;
}

/* ---- this node's files ---- */

/* Return a copy of this node's CATALOG_USER_FILES record. */
static struct buf
read_noted(const struct users *users)
{
    size_t count, i;
    struct catalog_record **records =
        catalog_list(users->catalog, CATALOG_USER_FILES, &count);
    struct buf noted = {0};

    for (i = 0; i < count; i++) {
        if (bytes_equal(records[i]->name, users->node_name))
            wire_put_raw(&noted, records[i]->value);
        catalog_release(records[i]);
    }
    mem_free(records);
    return noted;
}

static bool
next_noted(struct wire_reader *noted, struct bytes *name, uint64_t *hash)
{
    *name = wire_bytes(noted);
    *hash = wire_u64(noted);
    return !noted->is_bad;
}

static bool
is_noted(struct bytes noted, const struct user *user)
{
    struct wire_reader reader = wire_reader(noted);
    struct bytes name;
    uint64_t hash;

    while (next_noted(&reader, &name, &hash))
        if (bytes_equal(name, user->name)) return hash == hash_of(user);
    return false;
}

/* Another node may have made the same change already. */
static void
log_edit(struct users *users, struct bytes noted, const struct user *user)
{
    struct user *old = users_find(users, user->name);
    bool discards =
        old != NULL && hash_of(old) != hash_of(user) && !is_noted(noted, old);

    log_line(
        discards ? LOG_LEVEL_WARNING : LOG_LEVEL_NOTICE,
        "configuration: %s user %.*s%s", old != NULL ? "changed" : "added",
        (int)user->name.size, user->name.data,
        discards
            ? "; this discards rules from ACL SETUSER or another node's file"
            : "");
    user_release(old);
}

static bool
has_noted_user(struct users *users, struct bytes noted)
{
    struct wire_reader reader = wire_reader(noted);
    struct bytes name;
    uint64_t hash;

    while (next_noted(&reader, &name, &hash))
        if (!bytes_equal(name, DEFAULT_NAME) && has_record(users, name))
            return true;
    return false;
}

static void
adopt_edits(struct users *users, const struct user_list *file,
            struct bytes noted, int64_t wall_ms)
{
    struct wire_reader reader = wire_reader(noted);
    struct buf change = {0};
    bool is_edited = false;
    size_t i;
    struct bytes name;
    uint64_t hash;

    for (i = 0; i < file->count; i++) {
        const struct user *user = file->users[i];

        if (is_noted(noted, user)) continue;
        is_edited = true;
        if (is_redundant(user) && !has_record(users, user->name)) continue;
        log_edit(users, noted, user);
        users_put(users, &change, user, wall_ms);
    }
    while (next_noted(&reader, &name, &hash)) {
        if (user_list_find(file, name) != NULL) continue;
        is_edited = true;
        /* Without its record, the default user would be open to anybody. */
        if (bytes_equal(name, DEFAULT_NAME)) continue;
        log_line(LOG_LEVEL_NOTICE, "configuration: removed user %.*s",
                 (int)name.size, name.data);
        users_delete(users, &change, name, wall_ms);
    }
    if (is_edited) users_note_file(users, &change, file, wall_ms);
    /* The file is within the limits, and merges may exceed them. */
    (void)catalog_merge(users->catalog, buf_bytes(&change));
    users_refresh(users);
    buf_deinit(&change);
}

/* The change lock is held. */
static void
adopt_file(struct users *users, const struct user_list *file, int64_t wall_ms)
{
    struct buf noted = read_noted(users);

    users->keeps_users =
        file->count == 0 && has_noted_user(users, buf_bytes(&noted));
    if (!users->keeps_users)
        adopt_edits(users, file, buf_bytes(&noted), wall_ms);
    buf_deinit(&noted);
}

void
users_adopt_file(struct users *users, const struct user_list *file,
                 int64_t wall_ms)
{
    lock_take(&users->change_lock);
    adopt_file(users, file, wall_ms);
    lock_drop(&users->change_lock);
}

bool
users_outlast_file(struct users *users, int64_t wall_ms)
{
    bool keeps;

    lock_take(&users->change_lock);
    if (users->keeps_users) adopt_file(users, &(struct user_list){0}, wall_ms);
    keeps = users->keeps_users;
    lock_drop(&users->change_lock);
    return keeps;
}

void
users_name_overridden(struct users *users, struct buf *out)
{
    struct buf noted = read_noted(users);
    struct wire_reader reader = wire_reader(buf_bytes(&noted));
    struct bytes name;
    uint64_t hash;

    while (next_noted(&reader, &name, &hash)) {
        struct user *user = users_find(users, name);

        /* requirepass has a say in the default user. */
        if ((user == NULL || hash_of(user) != hash) &&
            !bytes_equal(name, DEFAULT_NAME))
            buf_must_printf(out, "%s%.*s", out->used > 0 ? ", " : "",
                            (int)name.size, name.data);
        user_release(user);
    }
    buf_deinit(&noted);
}
