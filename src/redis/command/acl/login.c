#include "redis/command/acl/login.h"

#include "base/hash.h"
#include "base/memory.h"
#include "redis/command/acl/check.h"
#include "redis/command/acl/denials.h"
#include "redis/command/acl/requirepass.h"
#include "redis/command/acl/users.h"
#include "redis/command/subscriber.h"

#define DEFAULT_NAME BYTES_LIT("default")

/* A user, and the state of the table before it was looked up. */
struct found {
    struct user *user; /* a reference, or NULL */
    uint64_t generation;
    bool is_awaited;
    bool has_requirepass;
    char requirepass[USER_HASH_BYTES];
};

static struct found
find(struct cmd_shared *shared, struct bytes name)
{
    struct found found = {.generation = atomic_load(&shared->users.generation)};

    found.is_awaited = atomic_load(&shared->users.is_awaited);
    found.user = users_find(&shared->users, name);
    found.has_requirepass = requirepass_get(shared, found.requirepass);
    return found;
}

/* Return a tag of requirepass if it is this user's password, or else 0. */
static uint32_t
password_tag(const struct found *found)
{
    const struct user *user = found->user;

    if (!found->has_requirepass ||
        (user != NULL &&
         (!user->is_nopass || !bytes_equal(user->name, DEFAULT_NAME))))
        return 0;
    return (uint32_t)hash_plain(bytes_of(found->requirepass, USER_HASH_BYTES)) |
           1;
}

static void
bind_user(struct client *client, struct found found)
{
    user_release(client->user);
    client->user = found.user;
    client->users_generation = found.generation;
    client->flags &= ~(uint32_t)CLIENT_RESTRICTED;
    if (found.is_awaited ||
        (found.user != NULL && !found.user->is_unrestricted))
        client->flags |= CLIENT_RESTRICTED;
}

bool
login_is_provisional(const struct cmd_shared *shared)
{
    return atomic_load(&shared->is_loading) ||
           atomic_load(&shared->users.is_awaited);
}

/* `found` is the default user. */
static bool
needs_password(const struct found *found)
{
    return (found->user != NULL && !found->user->is_nopass) ||
           found->has_requirepass;
}

static bool
is_open(const struct found *found)
{
    return (found->user == NULL || found->user->is_on) &&
           !needs_password(found);
}

bool
login_has_default_password(struct cmd_shared *shared)
{
    struct found found = find(shared, DEFAULT_NAME);
    bool has = needs_password(&found);

    user_release(found.user);
    return has;
}

bool
login_uses_requirepass(struct cmd_shared *shared)
{
    struct user *user = users_find(&shared->users, DEFAULT_NAME);
    bool uses = user == NULL || user->is_nopass;

    user_release(user);
    return uses;
}

bool
login_is_open(struct cmd_shared *shared)
{
    struct found found = find(shared, DEFAULT_NAME);
    bool is = is_open(&found);

    user_release(found.user);
    return is;
}

bool
login_has_public_port(const struct cmd_shared *shared)
{
    const struct settings *settings = shared->settings;

    /* As in Redis, tls-auth-clients asks for a certificate by default. */
    return settings_int(settings, SETTING_PORT) != 0 ||
           (settings_int(settings, SETTING_TLS_PORT) != 0 &&
            !settings_is_default(settings, SETTING_TLS_AUTH_CLIENTS));
}

void
login_reset(struct cmd_env *env, struct client *client)
{
    struct found found = find(env->shared, DEFAULT_NAME);

    bind_user(client, found);
    client->password_tag = 0;
    client->flags &= ~(uint32_t)CLIENT_AUTHENTICATED;
    if (is_open(&found)) client->flags |= CLIENT_AUTHENTICATED;
}

static bool
accepts(const struct found *found, struct bytes name, struct bytes password)
{
    const struct user *user = found->user;

    if (user != NULL && !user->is_on) return false;
    if (user != NULL && !user->is_nopass)
        return user_password_is_in(buf_bytes(&user->hashes), password);
    if (!bytes_equal(name, DEFAULT_NAME)) return user != NULL;
    return !found->has_requirepass ||
           user_password_is_in(bytes_of(found->requirepass, USER_HASH_BYTES),
                               password);
}

/* Return true if the ring may accept a login that this node has to refuse. */
static bool
may_learn(const struct cmd_shared *shared, struct found found,
          struct bytes name)
{
    return found.is_awaited ||
           (found.user == NULL && !bytes_equal(name, DEFAULT_NAME) &&
            atomic_load(&shared->is_loading));
}

struct attempt {
    struct found found;
    bool is_accepted;
    bool is_early; /* see may_learn() */
};

static struct attempt
try_user(struct cmd_shared *shared, struct bytes name, struct bytes password)
{
    struct attempt attempt = {.found = find(shared, name)};

    attempt.is_early = may_learn(shared, attempt.found, name);
    attempt.is_accepted = accepts(&attempt.found, name, password);
    return attempt;
}

/* Clients without a name also send "HELLO 3 AUTH default PASSWORD". */
static struct attempt
try_with_fallback(struct cmd_shared *shared, struct bytes name,
                  struct bytes password)
{
    struct attempt attempt = try_user(shared, name, password);
    char *fallback;

    if (attempt.is_accepted || !bytes_equal(name, DEFAULT_NAME)) return attempt;
    fallback = settings_text(shared->settings, SETTING_AUTH_FALLBACK_USER);
    if (fallback[0] != '\0') {
        user_release(attempt.found.user);
        attempt = try_user(shared, bytes_str(fallback), password);
        /* Such a user would let every wrong password in. */
        if (attempt.found.user == NULL || attempt.found.user->is_nopass)
            attempt.is_accepted = false;
    }
    mem_free(fallback);
    return attempt;
}

bool
login_accepts(struct cmd_shared *shared, struct bytes name,
              struct bytes password)
{
    struct attempt attempt = try_with_fallback(shared, name, password);

    user_release(attempt.found.user);
    return attempt.is_accepted;
}

bool
login_is_needless(struct cmd_shared *shared)
{
    if (login_has_default_password(shared) ||
        atomic_load(&shared->users.is_awaited))
        return false;
    return login_is_open(shared) ||
           settings_is_default(shared->settings, SETTING_AUTH_FALLBACK_USER);
}

const char *
login_try(struct cmd_call *call, struct bytes name, struct bytes password)
{
    struct attempt attempt =
        try_with_fallback(call->env->shared, name, password);
    bool is_in_multi = call->is_in_exec || (call->client->flags & CLIENT_MULTI);

    if (attempt.is_accepted) {
        bind_user(call->client, attempt.found);
        call->client->password_tag = password_tag(&attempt.found);
        call->client->flags |= CLIENT_AUTHENTICATED;
        call->client->awaits_user = false;
        return NULL;
    }
    user_release(attempt.found.user);
    /* Clients retry after LOADING, but not after WRONGPASS. */
    if (attempt.is_early) return LOGIN_LOADING_TEXT;
    metric_add(&call->env->metrics.auth_failures, 1);
    denials_add(call, &(struct denial_facts){
                          .reason = "auth",
                          .context = is_in_multi ? "multi" : "toplevel",
                          .object = call->args[0],
                          .user = name});
    return LOGIN_WRONGPASS_TEXT;
}

bool
login_with_password(struct cmd_call *call, struct bytes name,
                    struct bytes password)
{
    const char *error = login_try(call, name, password);

    if (error != NULL) reply_error(call->reply, error);
    return error == NULL;
}

void
login_with_certificate(struct cmd_env *env, struct client *client,
                       struct bytes name)
{
    struct found found = find(env->shared, name);

    if (found.user == NULL || !found.user->is_on) {
        user_release(found.user);
        /* The user may yet arrive; the client then has to connect again. */
        client->awaits_user = login_is_provisional(env->shared);
        return;
    }
    bind_user(client, found);
    client->password_tag = password_tag(&found);
    client->flags |= CLIENT_AUTHENTICATED;
}

/* ---- changes ---- */

static bool
keeps_subscriptions(const struct client *client)
{
    struct dlist *all, *link;

    if (client->subscriber == NULL || client->user == NULL) return true;
    all = &client->subscriber->topics.interests;
    for (link = all->next; link != all; link = link->next) {
        const struct topic *topic = INTEREST_IN_HOLDER(link)->topic;

        if (topic->kind <= TOPIC_SHARD &&
            !check_subscription(client->user, topic->name,
                                topic->kind == TOPIC_PATTERN))
            return false;
    }
    return true;
}

static struct bytes
credentials(const struct user *user)
{
    if (user == NULL) return BYTES_LIT("on nopass sanitize-payload ");
    return bytes_of(user->text.data, user->rights_at);
}

/* A login from before the node had the ring's users may be one that the ring
 * would have refused, or the other way round. */
static bool
is_still_valid(const struct cmd_shared *shared, const struct client *client,
               const struct found *found)
{
    bool have_arrived = client->users_generation <
                        atomic_load(&shared->users.arrived_generation);

    if (have_arrived && client->awaits_user) return false;
    if (!(client->flags & CLIENT_AUTHENTICATED) ||
        !(have_arrived || login_is_provisional(shared)))
        return true;
    return bytes_equal(credentials(client->user), credentials(found->user)) &&
           (password_tag(found) == 0 ||
            password_tag(found) == client->password_tag);
}

bool
login_review(struct cmd_env *env, struct client *client)
{
    struct bytes name = user_name(client->user);
    struct found found = find(env->shared, name);
    const struct user *user = found.user;
    bool is_changed = user != client->user;
    bool exists = client->user == NULL || bytes_equal(name, DEFAULT_NAME) ||
                  (user != NULL && user->birth == client->user->birth);

    if (!exists || !is_still_valid(env->shared, client, &found)) {
        user_release(found.user);
        client->users_generation = found.generation;
        return false;
    }
    bind_user(client, found);
    return !is_changed || keeps_subscriptions(client);
}
