/*
 * user.h - an ACL user: passwords, and selectors that each grant commands,
 * keys, channels and databases.
 *
 * A user is built by rules.h and then sealed. From then on it is immutable, and
 * threads share it by reference count. Its description is a list of rules that
 * builds the same user again; that is also how it is stored and sent.
 */
#ifndef REDIS_COMMAND_ACL_USER_H
#define REDIS_COMMAND_ACL_USER_H

#include "base/ascii.h"
#include "redis/command/command.h"

enum {
    USER_NAME_MAX = 1024,
    USER_TEXT_MAX = 64 * 1024, /* of a description */
    USER_COMMAND_WORDS = CMD_SPECS_MAX / 64,
};

enum user_access { USER_READ = 1, USER_WRITE = 2, USER_READ_WRITE = 3 };

/* Each buffer holds words that end with a space. */
struct selector {
    uint64_t commands[USER_COMMAND_WORDS]; /* a bit per cmd_spec.index */
    bool starts_with_all;     /* +@all precedes command_rules, or else -@all */
    struct buf command_rules; /* "+get", "-@admin" */
    struct buf first_args;    /* "select|0": allowed with this argument */
    bool has_all_keys, has_all_channels;
    bool ignores_keys; /* has_all_keys came from %R~* and %W~* */
    /* Each word is '0' + enum user_access, and a glob pattern. */
    struct buf keys, channels;
    bool limits_databases; /* to those with a bit in `databases` */
    uint64_t databases[STORE_DBS / 64];
};

struct user {
    _Atomic uint32_t references;
    struct bytes name; /* followed by a zero byte */
    uint64_t birth;    /* tells it from a deleted user of the same name */
    bool is_on, is_nopass, skips_sanitizing;
    struct buf hashes;          /* words */
    struct selector *selectors; /* the root permissions come first */
    uint32_t selector_count;
    /* Set by user_seal(). */
    struct buf text;
    size_t rights_at;     /* where the selectors begin in `text` */
    bool is_unrestricted; /* it may do anything */
};

/* Return a user that is off and may do nothing. */
struct user *user_new(struct bytes name);
void user_seal(struct user *user);
/* Both accept NULL. */
struct user *user_retain(struct user *user);
void user_release(struct user *user);

/* The name of a client's user; NULL is the default user. */
static inline struct bytes
user_name(const struct user *user)
{
    return user != NULL ? user->name : BYTES_LIT("default");
}

/* The description without flags and passwords. */
static inline struct bytes
user_rights(const struct user *user)
{
    return buf_rest(&user->text, user->rights_at);
}

/* Append an empty selector, which invalidates pointers to the others. */
struct selector *user_add_selector(struct user *user);
/* Keep the first `count` selectors. */
void user_drop_selectors(struct user *user, uint32_t count);

void user_hash_password(struct bytes password, char hash[USER_HASH_BYTES]);
/* `hashes` are words. Takes the same time whichever bytes differ. */
bool user_password_is_in(struct bytes hashes, struct bytes password);

/* Append the parts of a selector, as ACL GETUSER shows them. */
void user_describe_commands(const struct selector *selector, struct buf *out);
void user_describe_keys(const struct selector *selector, struct buf *out);
void user_describe_channels(const struct selector *selector, struct buf *out);
/* Only for a selector with limits_databases. */
void user_describe_databases(const struct selector *selector, struct buf *out);

/* `count` must not exceed the size. */
static inline struct bytes
user_skip(struct bytes word, size_t count)
{
    return bytes_of(word.data + count, word.size - count);
}

#endif
