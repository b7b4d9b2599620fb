/*
 * A change is applied here, and the reply waits until every reachable node has
 * saved it. The others catch up through settings/catalog_sync.c.
 *
 * A record has a whole user, so of two concurrent edits the later would undo
 * the other. But the later one's node gets the other after it has made its own,
 * and answers with that rival. The loser then repeats its edit on top of it.
 */
#include "redis/command/acl/changes.h"

#include "base/memory.h"
#include "bus/wire.h"
#include "cluster/member/catalog.h"
#include "redis/command/acl/login.h"
#include "redis/command/acl/requirepass.h"
#include "redis/command/acl/rules.h"
#include "redis/command/acl/user_file.h"
#include "redis/command/key_locks.h"

#define DEFAULT_NAME BYTES_LIT("default")
#define FULL_TEXT "ERR the ring has no space for more users and functions"

enum { REPEATS_MAX = 100 };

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

static struct peer_query
merge_query(struct bytes change)
{
    return (struct peer_query){.topic = TOPIC_CATALOG_MERGE,
                               .question = change,
                               .includes_self = true};
}

static void
ask_peers(struct cmd_call *call, struct peer_query query)
{
    struct cmd_call asker = *call;

    if (call->client->flags & CLIENT_PROXY)
        asker.is_in_exec = true; /* there is no session that could wait */
    else if (!login_review(call->env, call->client))
        call->client->flags |= CLIENT_CLOSE; /* after its reply */
    /* Another directive of the same CONFIG SET may hold the reply already. */
    if (call->client->flags & CLIENT_WAITING) asker.is_in_exec = true;
    call->env->shared->host->ask_peers(&asker, &query);
}

void
changes_publish(struct cmd_call *call, struct bytes change)
{
    ask_peers(call, merge_query(change));
}

void
changes_find_rivals(struct cmd_shared *shared, struct bytes change,
                    struct buf *out)
{
    if (!cmd_has_level(shared, FEATURE_LEVEL_13)) return;
    /* An edit that has read the user before the merge ends first. */
    lock_take(&shared->users.change_lock);
    catalog_encode_rivals(shared->users.catalog, CATALOG_USERS, change, out);
    lock_drop(&shared->users.change_lock);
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

/* Apply the change here, and drop the lock. Return false if it was refused. */
static bool
commit_change(struct cmd_shared *shared, const struct buf *change)
{
    bool is_done = change->used == 0 || users_commit(&shared->users, change);

    (void)requirepass_refresh(shared);
    lock_drop(&shared->users.change_lock);
    return is_done;
}

/* Drop the lock and free the change. Return false, after an error reply, if it
 * was refused. */
static bool
end_change(struct cmd_call *call, struct buf *change)
{
    bool is_done = commit_change(call->env->shared, change);

    if (!is_done) {
        reply_error(call->reply, FULL_TEXT);
    } else if (change->used > 0) {
        changes_publish(call, buf_bytes(change));
    }
    buf_deinit(change);
    return is_done;
}

/* ---- edits, which are repeated if they lose ---- */

/* Append the command's change, and reply. The change lock is held. The call may
 * have no client. */
typedef void edit_function(const struct cmd_call *call, struct buf *change);

/* A query's context, which never leaves its worker, is:
 *
 *     struct edit | bytes reply | bytes for each argument | the rivals */
struct edit {
    edit_function *run;
    struct cmd_env *env;
    uint32_t arg_count, repeats;
};

/* Drop the lock. After an error reply, the change is empty. */
static void
apply_edit(const struct cmd_call *call, edit_function *run, struct buf *change)
{
    run(call, change);
    if (commit_change(call->env->shared, change)) return;
    change->used = call->reply->out.used = 0;
    reply_error(call->reply, FULL_TEXT);
}

static void
add_rivals(struct buf *context, struct bytes answer)
{
    wire_put_raw(context, answer);
}

static void
finish_edit(struct cmd_env *env, struct bytes context, uint64_t sum,
            struct reply *reply)
{
    struct wire_reader reader = wire_reader(context);

    (void)env;
    (void)sum;
    reader.at += sizeof(struct edit);
    reply_raw(reply, wire_bytes(&reader));
}

static bool repeat_edit(struct bytes context, uint64_t sum,
                        struct peer_query *next);

/* The query's bytes lie in `space`. */
static struct peer_query
edit_query(const struct edit *edit, const struct bytes *args,
           struct bytes reply, struct bytes change, struct buf *space)
{
    struct peer_query query;

    space->used = 0;
    wire_put_raw(space, change);
    buf_must_add(space, edit, sizeof(*edit));
    wire_put_bytes(space, reply);
    for (uint32_t i = 0; i < edit->arg_count; i++)
        wire_put_bytes(space, args[i]);
    query = merge_query(bytes_of(space->data, change.size));
    query.context = buf_rest(space, change.size);
    query.merge = add_rivals;
    query.follow_up = repeat_edit;
    query.finish = finish_edit;
    return query;
}

static void
run_edit_again(struct edit *edit, const struct bytes *args, struct bytes rivals,
               struct reply *reply, struct buf *change)
{
    struct users *users = &edit->env->shared->users;

    if (++edit->repeats > REPEATS_MAX) {
        reply_error(reply, "ERR other nodes keep changing this user; retry");
        return;
    }
    lock_take(&users->change_lock);
    (void)catalog_merge(users->catalog, rivals);
    users_refresh(users);
    apply_edit(&(struct cmd_call){.env = edit->env,
                                  .args = args,
                                  .arg_count = edit->arg_count,
                                  .reply = reply,
                                  .wall_ms = edit->env->wall_ms},
               edit->run, change);
}

/* The first reply stands, unless the repetition fails. */
static bool
repeat_edit(struct bytes context, uint64_t sum, struct peer_query *next)
{
    struct wire_reader reader = wire_reader(context);
    struct bytes first, rivals, *args;
    struct buf change = {0};
    struct reply reply;
    struct edit edit;

    (void)sum;
    memcpy(&edit, context.data, sizeof(edit));
    reader.at += sizeof(edit);
    first = wire_bytes(&reader);
    args = mem_must_array(NULL, edit.arg_count, sizeof(*args));
    for (uint32_t i = 0; i < edit.arg_count; i++)
        args[i] = wire_bytes(&reader);
    rivals = wire_rest(&reader);
    if (rivals.size > 0) {
        reply_init(&reply);
        run_edit_again(&edit, args, rivals, &reply, &change);
        *next = edit_query(&edit, args,
                           reply.errors > 0 ? buf_bytes(&reply.out) : first,
                           buf_bytes(&change), &edit.env->scratch);
        reply_deinit(&reply);
        buf_deinit(&change);
    }
    mem_free(args);
    return rivals.size > 0;
}

static void
run_edit(struct cmd_call *call, edit_function *run)
{
    const struct edit edit = {run, call->env, call->arg_count, 0};
    struct buf change = {0}, space = {0};
    struct cmd_call trial = *call;
    struct reply reply;

    if (!begin_change(call)) return;
    reply_init(&reply);
    trial.reply = &reply;
    apply_edit(&trial, run, &change);
    if (change.used > 0) {
        ask_peers(call, edit_query(&edit, call->args, buf_bytes(&reply.out),
                                   buf_bytes(&change), &space));
    } else {
        if (reply.errors > 0) call->reply->last_error = call->reply->out.used;
        call->reply->errors += reply.errors;
        reply_raw(call->reply, buf_bytes(&reply.out));
    }
    reply_deinit(&reply);
    buf_deinit(&change);
    buf_deinit(&space);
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

static void
set_user(const struct cmd_call *call, struct buf *change)
{
    struct cmd_shared *shared = call->env->shared;
    struct rules_options options = rules_options_of(shared->settings);
    struct bytes name = call->args[2];
    struct user *old = users_get(&shared->users, name);
    struct user *user =
        old != NULL ? changes_view(shared, old) : rules_new_user(name, options);
    struct rules_error error;

    options.is_repeated = call->client == NULL;
    /* Two users of one name differ even if made in the same millisecond. */
    user->birth = call->env->wall_us + atomic_load(&shared->users.generation);
    if (rules_apply(user, call->args + 3, call->arg_count - 3, options,
                    &error)) {
        if (old != NULL && bytes_equal(name, DEFAULT_NAME))
            reconcile_requirepass(call, old, user, change);
        users_put(&shared->users, change, user, call->wall_ms);
        reply_ok(call->reply);
    } else {
        reply_rules_error(call->reply, &error);
    }
    user_release(user);
    user_release(old);
}

void
changes_setuser(struct cmd_call *call)
{
    const char *refusal = rules_refuse_name(call->args[2]);

    if (refusal != NULL) {
        reply_errorf(call->reply, "ERR %s", refusal);
    } else {
        run_edit(call, set_user);
    }
}

static void
delete_users(const struct cmd_call *call, struct buf *change)
{
    struct user_list deleted = {0};

    for (uint32_t at = 2; at < call->arg_count; at++) {
        struct user *user = users_find(users_of(call), call->args[at]);

        if (user != NULL && user_list_find(&deleted, user->name) == NULL) {
            users_delete(users_of(call), change, user->name, call->wall_ms);
            user_list_add(&deleted, user_retain(user));
        }
        user_release(user);
    }
    reply_int(call->reply, (int64_t)deleted.count);
    user_list_deinit(&deleted);
}

void
changes_deluser(struct cmd_call *call)
{
    for (uint32_t at = 2; at < call->arg_count; at++) {
        if (!bytes_equal(call->args[at], DEFAULT_NAME)) continue;
        reply_error(call->reply, "ERR The 'default' user cannot be removed");
        return;
    }
    run_edit(call, delete_users);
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
