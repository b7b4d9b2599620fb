/*
 * A change is applied here, and the reply waits until every reachable node has
 * saved it. The others catch up through settings/catalog_sync.c.
 */
#include "redis/command/acl/changes.h"

#include "cluster/member/catalog.h"
#include "redis/command/acl/login.h"
#include "redis/command/acl/requirepass.h"
#include "redis/command/acl/rules.h"
#include "redis/command/acl/user_file.h"
#include "redis/command/key_locks.h"

#define DEFAULT_NAME BYTES_LIT("default")

static struct users *
users_of(const struct cmd_call *call)
{
    return &call->env->shared->users;
}

/* Make this hash the user's only password. NULL makes it `nopass`. */
static void
set_password(struct user *user, const char *hash)
{
    user->is_nopass = hash == NULL;
    user->hashes.used = 0;
    if (hash != NULL)
        buf_must_printf(&user->hashes, "%.*s ", (int)USER_HASH_BYTES, hash);
    user_seal(user);
}

static bool
follows_requirepass(const struct user *user)
{
    return user->is_nopass && bytes_equal(user->name, DEFAULT_NAME);
}

struct user *
changes_view(struct cmd_shared *shared, const struct user *user)
{
    struct user *view = rules_rebuild(user->name, buf_bytes(&user->text));
    char hash[USER_HASH_BYTES];

    if (follows_requirepass(user) && requirepass_get(shared, hash))
        set_password(view, hash);
    return view;
}

void
changes_describe(struct cmd_shared *shared, const struct user *user,
                 struct buf *out)
{
    struct user *view =
        follows_requirepass(user) ? changes_view(shared, user) : NULL;
    const struct buf *text = view != NULL ? &view->text : &user->text;

    buf_must_printf(out, "user %s ", user->name.data);
    buf_must_add(out, text->data, text->used);
    user_release(view);
}

/* ---- publishing ---- */

void
changes_publish(struct cmd_call *call, struct bytes change)
{
    const struct peer_query query = {.topic = TOPIC_CATALOG_MERGE,
                                     .question = change,
                                     .includes_self = true};
    struct cmd_call asker = *call;

    if (call->client->flags & CLIENT_PROXY)
        asker.is_in_exec = true; /* there is no session that could wait */
    else if (!login_review(call->env, call->client))
        call->client->flags |= CLIENT_CLOSE; /* after its reply */
    /* Another directive of the same CONFIG SET may hold the reply already. */
    if (call->client->flags & CLIENT_WAITING) asker.is_in_exec = true;
    call->env->shared->host->ask_peers(&asker, &query);
}

/* Take the change lock, or reply and return false. */
static bool
begin_change(struct cmd_call *call)
{
    if (login_is_provisional(call->env->shared)) {
        reply_error(call->reply, LOGIN_LOADING_TEXT);
        return false;
    }
    lock_take(&users_of(call)->change_lock);
    return true;
}

/* Drop the lock and free the change. Return false, after an error reply, if it
 * was refused. */
static bool
end_change(struct cmd_call *call, struct buf *change)
{
    struct users *users = users_of(call);
    bool is_empty = change->used == 0;
    bool is_done = is_empty || users_commit(users, change);

    (void)requirepass_refresh(call->env->shared);
    lock_drop(&users->change_lock);
    if (!is_done) {
        reply_error(call->reply,
                    "ERR the ring has no space for more users and functions");
    } else if (!is_empty) {
        changes_publish(call, buf_bytes(change));
    }
    buf_deinit(change);
    return is_done;
}

/* ---- SETUSER, DELUSER ---- */

static void
reply_rules_error(struct reply *reply, const struct rules_error *error)
{
    if (error->reason == NULL) {
        reply_errorf(reply,
                     "ERR Unmatched parenthesis in acl selector starting at "
                     "'%s'.",
                     error->rule);
    } else {
        reply_errorf(reply, "ERR Error in ACL SETUSER modifier '%s': %s",
                     error->rule, error->reason);
    }
}

/* Rules that leave the passwords alone keep the default user on requirepass,
 * and `nopass` removes it from the ring. */
static void
reconcile_requirepass(const struct cmd_call *call, const struct user *old,
                      struct user *user, struct buf *change)
{
    struct cmd_shared *shared = call->env->shared;
    struct user *before = changes_view(shared, old);

    if (user->is_nopass) {
        if (!before->is_nopass)
            requirepass_put(shared, change, BYTES_LIT(""), call->wall_ms);
    } else if (old->is_nopass && !before->is_nopass &&
               bytes_equal(buf_bytes(&before->hashes),
                           buf_bytes(&user->hashes))) {
        set_password(user, NULL);
    }
    user_release(before);
}

void
changes_setuser(struct cmd_call *call)
{
    struct cmd_shared *shared = call->env->shared;
    struct rules_options options = rules_options_of(shared->settings);
    struct bytes name = call->args[2];
    const char *refusal = rules_refuse_name(name);
    struct rules_error error;
    struct buf change = {0};
    struct user *old, *user;
    bool is_valid;

    if (refusal != NULL) {
        reply_errorf(call->reply, "ERR %s", refusal);
        return;
    }
    if (!begin_change(call)) return;
    old = users_get(&shared->users, name);
    user =
        old != NULL ? changes_view(shared, old) : rules_new_user(name, options);
    /* Two users of one name differ even if made in the same millisecond. */
    user->birth = call->env->wall_us + atomic_load(&shared->users.generation);
    is_valid =
        rules_apply(user, call->args + 3, call->arg_count - 3, options, &error);
    if (is_valid && old != NULL && bytes_equal(name, DEFAULT_NAME))
        reconcile_requirepass(call, old, user, &change);
    if (is_valid)
        users_put(&shared->users, &change, user, call->wall_ms);
    else
        reply_rules_error(call->reply, &error);
    if (end_change(call, &change) && is_valid) reply_ok(call->reply);
    user_release(user);
    user_release(old);
}

void
changes_deluser(struct cmd_call *call)
{
    struct user_list deleted = {0};
    struct buf change = {0};
    uint32_t at;

    for (at = 2; at < call->arg_count; at++) {
        if (!bytes_equal(call->args[at], DEFAULT_NAME)) continue;
        reply_error(call->reply, "ERR The 'default' user cannot be removed");
        return;
    }
    if (!begin_change(call)) return;
    for (at = 2; at < call->arg_count; at++) {
        struct user *user = users_find(users_of(call), call->args[at]);

        if (user != NULL && user_list_find(&deleted, user->name) == NULL) {
            users_delete(users_of(call), &change, user->name, call->wall_ms);
            user_list_add(&deleted, user_retain(user));
        }
        user_release(user);
    }
    if (end_change(call, &change))
        reply_int(call->reply, (int64_t)deleted.count);
    user_list_deinit(&deleted);
}

/* ---- CONFIG SET requirepass ---- */

/* Append a change that replaces the passwords which ACL rules have given the
 * default user. */
static void
replace_default_passwords(const struct cmd_call *call, struct bytes password,
                          struct buf *change)
{
    struct user *old = users_find(users_of(call), DEFAULT_NAME);
    char hash[USER_HASH_BYTES];

    if (old != NULL && !old->is_nopass) {
        struct user *user = changes_view(call->env->shared, old);

        user_hash_password(password, hash);
        set_password(user, password.size > 0 ? hash : NULL);
        users_put(users_of(call), change, user, call->wall_ms);
        user_release(user);
    }
    user_release(old);
}

void
changes_set_requirepass(struct cmd_call *call, struct bytes password)
{
    struct cmd_shared *shared = call->env->shared;
    struct buf change = {0};

    lock_take(&shared->users.change_lock);
    requirepass_put(shared, &change, password, call->wall_ms);
    replace_default_passwords(call, password, &change);
    /* The change is small, and a full catalog must not keep a ring open. */
    (void)catalog_merge(shared->users.catalog, buf_bytes(&change));
    users_refresh(&shared->users);
    (void)requirepass_refresh(shared);
    lock_drop(&shared->users.change_lock);
    if (change.used > 0) changes_publish(call, buf_bytes(&change));
    buf_deinit(&change);
    reply_ok(call->reply);
}

/* ---- LOAD, SAVE ---- */

static bool
has_file(struct cmd_call *call)
{
    if (!settings_text_is(call->env->shared->settings, SETTING_ACLFILE,
                          BYTES_LIT("")))
        return true;
    reply_error(call->reply,
                "ERR This Redis instance is not configured to use an ACL file. "
                "Kula saves users as soon as they change, on all nodes. To "
                "keep them in a file too, set aclfile in kula.conf.");
    return false;
}

/* Return false after an error reply. */
static bool
parse_file(struct cmd_call *call, struct bytes text, struct user_list *file)
{
    struct buf problems = {0};
    uint32_t count =
        user_file_read(call->env->shared->settings, text, file, &problems);

    if (count > 0) {
        reply_errorf(call->reply,
                     "ERR %.*sWARNING: ACL errors detected, no change to the "
                     "previously active ACL rules was performed",
                     (int)min_u64(problems.used, 800), problems.data);
    }
    buf_deinit(&problems);
    return count == 0;
}

void
changes_load(struct cmd_call *call)
{
    struct buf text = {0}, change = {0};
    struct user_list file = {0};
    const char *error;

    if (!has_file(call)) return;
    error = call->env->shared->host->read_acl_file(call, &text);
    if (error != NULL) {
        reply_errorf(call->reply, "ERR Error loading ACLs, opening file: %s",
                     error);
    } else if (parse_file(call, buf_bytes(&text), &file) &&
               begin_change(call)) {
        users_replace(users_of(call), &change, &file, call->wall_ms);
        if (end_change(call, &change)) reply_ok(call->reply);
    }
    user_list_deinit(&file);
    buf_deinit(&text);
}

void
changes_save(struct cmd_call *call)
{
    struct cmd_shared *shared = call->env->shared;
    struct buf text = {0}, change = {0};
    struct user_list all, file = {0};
    const char *error;
    size_t i;

    if (!has_file(call) || !begin_change(call)) return;
    all = users_list(&shared->users);
    for (i = 0; i < all.count; i++) {
        changes_describe(shared, all.users[i], &text);
        buf_must_add(&text, "\n", 1);
        user_list_add(&file, changes_view(shared, all.users[i]));
    }
    error = all.count <= USER_FILE_USERS_MAX && text.used <= USER_FILE_BYTES_MAX
                ? shared->host->write_acl_file(call, buf_bytes(&text))
                : "too many users for one file";
    if (error == NULL)
        users_note_file(&shared->users, &change, &file, call->wall_ms);
    else
        reply_errorf(call->reply,
                     "ERR There was an error trying to save the ACLs: %s",
                     error);
    if (end_change(call, &change) && error == NULL) reply_ok(call->reply);
    user_list_deinit(&file);
    user_list_deinit(&all);
    buf_deinit(&text);
}
