/*
 * A selector keeps its command rules as text, for its description, and their
 * result as a bitmap. A rule replaces earlier ones that it makes redundant, so
 * repeating ACL SETUSER does not make a user grow.
 */
#include "redis/command/acl/rules.h"

#include "base/memory.h"
#include "base/number.h"
#include "config/choices.h"
#include "redis/command/acl/absent.h"
#include "redis/command/acl/category.h"

#include <stdio.h>

static const char SYNTAX[] = "Syntax error";
static const char UNKNOWN[] = "Unknown command or category name in ACL";
static const char TOO_LARGE[] = "The rules of a user are limited to 64 KiB";

/* ---- lists of words ---- */

static bool
has_blank(struct bytes text)
{
    size_t i;

    for (i = 0; i < text.size; i++)
        if (strchr(" \t\n\v\f\r", text.data[i]) != NULL) return true;
    return false;
}

static void
add_word(struct buf *list, char prefix, struct bytes word)
{
    if (prefix != '\0') buf_must_add(list, &prefix, 1);
    buf_must_add(list, word.data, word.size);
    buf_must_add(list, " ", 1);
}

/* Return true if `word` is `name`, or `name` followed by '|' and more. */
static bool
is_within(struct bytes word, struct bytes name)
{
    return word.size >= name.size &&
           bytes_equal(bytes_of(word.data, name.size), name) &&
           (word.size == name.size || word.data[name.size] == '|');
}

/* Remove the words that are within `name` after their first `skipped` bytes.
 * Return false if there were none. */
static bool
remove_words(struct buf *list, size_t skipped, struct bytes name)
{
    struct bytes rest = buf_bytes(list), word;
    size_t before = list->used;

    list->used = 0;
    while (ascii_next_word(&rest, &word)) {
        if (is_within(user_skip(word, skipped), name)) continue;
        memmove(list->data + list->used, word.data, word.size + 1);
        list->used += word.size + 1;
    }
    return list->used < before;
}

/* ---- keys and channels ---- */

static void
add_pattern(struct buf *list, bool *has_all, struct bytes pattern, int access)
{
    struct bytes rest = buf_bytes(list), word;
    char *mark = NULL;

    while (mark == NULL && ascii_next_word(&rest, &word)) {
        if (bytes_equal(user_skip(word, 1), pattern))
            mark = list->data + (word.data - list->data);
    }
    if (mark != NULL) {
        access |= *mark - '0';
        *mark = (char)('0' + access);
    } else {
        add_word(list, (char)('0' + access), pattern);
    }
    if (access == USER_READ_WRITE && bytes_equal(pattern, BYTES_LIT("*"))) {
        *has_all = true;
        list->used = 0;
    }
}

/* "~pattern", "%R~pattern", "%W~pattern" or "%RW~pattern" */
static const char *
add_keys(struct selector *selector, struct bytes rule)
{
    int access = rule.data[0] == '~' ? USER_READ_WRITE : 0;
    size_t at = access != 0 ? 0 : 1;
    bool is_all = bytes_equal(rule, BYTES_LIT("~*"));

    if (selector->has_all_keys && !selector->ignores_keys && !is_all) {
        return "Adding a pattern after the * pattern (or the 'allkeys' flag) "
               "is not valid and does not have any effect. Try 'resetkeys' to "
               "start with an empty list of patterns";
    }
    for (; at < rule.size && rule.data[at] != '~'; at++) {
        char letter = (char)(rule.data[at] | 0x20);

        if (letter != 'r' && letter != 'w') return SYNTAX;
        access |= letter == 'r' ? USER_READ : USER_WRITE;
    }
    if (access == 0 || at == rule.size || has_blank(rule)) return SYNTAX;
    if (!selector->has_all_keys)
        add_pattern(&selector->keys, &selector->has_all_keys,
                    user_skip(rule, at + 1), access);
    selector->ignores_keys = !is_all;
    return NULL;
}

static const char *
add_channels(struct selector *selector, struct bytes rule)
{
    if (selector->has_all_channels && !bytes_equal(rule, BYTES_LIT("&*"))) {
        return "Adding a pattern after the * pattern (or the 'allchannels' "
               "flag) is not valid and does not have any effect. Try "
               "'resetchannels' to start with an empty list of channels";
    }
    if (has_blank(rule)) return SYNTAX;
    add_pattern(&selector->channels, &selector->has_all_channels,
                user_skip(rule, 1), USER_READ_WRITE);
    return NULL;
}

/* ---- commands ---- */

static void
set_all_commands(struct selector *selector, bool is_allowed)
{
    memset(selector->commands, is_allowed ? 0xff : 0,
           sizeof(selector->commands));
    selector->starts_with_all = is_allowed;
    selector->command_rules.used = selector->first_args.used = 0;
}

static void
set_command(struct selector *selector, const struct cmd_spec *spec,
            bool is_allowed)
{
    uint64_t *word = &selector->commands[spec->index / 64];
    uint64_t bit = UINT64_C(1) << spec->index % 64;

    *word = is_allowed ? *word | bit : *word & ~bit;
    (void)remove_words(&selector->first_args, 0, bytes_str(spec->name));
}

static const struct cmd_spec *
find_command(struct bytes name)
{
    const struct cmd_spec *spec = cmd_find_name(name);

    return spec != NULL && !(spec->flags & CMD_INTERNAL) ? spec : NULL;
}

/* "select|0": a command that has no subcommands, with its first argument. */
static const char *
allow_first_arg(struct selector *selector, struct bytes name)
{
    const char *bar = memrchr(name.data, '|', name.size);
    size_t size = bar != NULL ? (size_t)(bar - name.data) : 0;
    const struct cmd_spec *spec = find_command(bytes_of(name.data, size));

    if (spec == NULL) return UNKNOWN;
    if (spec->parent != NULL)
        return "Allowing first-arg of a subcommand is not supported";
    if (size + 1 == name.size || has_blank(name)) return SYNTAX;
    if (spec->flags & CMD_SUBCOMMANDS) return UNKNOWN;
    (void)remove_words(&selector->first_args, 0, name);
    add_word(&selector->first_args, '\0', name);
    return NULL;
}

/* `name` is in lower case. */
static const char *
set_commands(struct selector *selector, struct bytes name, bool is_allowed)
{
    bool is_category = name.size > 0 && name.data[0] == '@';
    const char *category =
        is_category ? category_find(user_skip(name, 1)) : NULL;
    const struct cmd_spec *named = find_command(name);
    uint32_t i;

    if (category == NULL && named == NULL) {
        if (absent_has(name)) return NULL;
        return is_allowed ? allow_first_arg(selector, name) : UNKNOWN;
    }
    for (i = 0; i < cmd_count(); i++) {
        const struct cmd_spec *spec = cmd_at(i);

        if (category != NULL ? category_includes(category, spec)
                             : spec == named || spec->parent == named)
            set_command(selector, spec, is_allowed);
    }
    return NULL;
}

/* "+name" or "-name" */
static const char *
add_command_rule(struct selector *selector, struct bytes rule,
                 struct rules_options options)
{
    char *lower = mem_must_text(rule.data, rule.size);
    struct bytes name = bytes_of(lower + 1, rule.size - 1);
    const char *error;
    size_t i;

    for (i = 0; i < rule.size; i++)
        if (lower[i] >= 'A' && lower[i] <= 'Z') lower[i] |= 0x20;
    error = set_commands(selector, name, lower[0] == '+');
    if (error == NULL) {
        (void)remove_words(&selector->command_rules, 1, name);
        add_word(&selector->command_rules, lower[0], name);
    }
    mem_free(lower);
    return error == UNKNOWN && options.is_lenient ? NULL : error;
}

/* ---- databases, as in Valkey 9.1 ---- */

/* `list` is "0,3,4". It replaces the selector's databases. */
static const char *
set_databases(struct selector *selector, struct bytes list, uint32_t db_count)
{
    size_t from = 0, end;
    int64_t db;

    selector->limits_databases = true;
    memset(selector->databases, 0, sizeof(selector->databases));
    for (end = 0; end <= list.size; end++) {
        if (end < list.size && list.data[end] != ',') continue;
        if (!number_parse_int(bytes_of(list.data + from, end - from), &db))
            return SYNTAX;
        if (db < 0 || (db >= STORE_LOW_DBS && db >= db_count))
            return "The provided database ID is out of range";
        selector->databases[db / 64] |= UINT64_C(1) << db % 64;
        from = end + 1;
    }
    return NULL;
}

/* ---- selectors ---- */

static const char *
apply_to_selector(struct selector *selector, struct bytes rule,
                  struct rules_options options)
{
    if (bytes_is_nocase(rule, "allkeys")) rule = BYTES_LIT("~*");
    if (bytes_is_nocase(rule, "allchannels")) rule = BYTES_LIT("&*");
    if (bytes_is_nocase(rule, "resetkeys")) {
        selector->has_all_keys = false;
        selector->keys.used = 0;
    } else if (bytes_is_nocase(rule, "resetchannels")) {
        selector->has_all_channels = false;
        selector->channels.used = 0;
    } else if (bytes_is_nocase(rule, "allcommands") ||
               bytes_is_nocase(rule, "+@all")) {
        set_all_commands(selector, true);
    } else if (bytes_is_nocase(rule, "nocommands") ||
               bytes_is_nocase(rule, "-@all")) {
        set_all_commands(selector, false);
    } else if (rule.data[0] == '~' || rule.data[0] == '%') {
        return add_keys(selector, rule);
    } else if (rule.data[0] == '&') {
        return add_channels(selector, rule);
    } else if (rule.data[0] == '+' || rule.data[0] == '-') {
        return add_command_rule(selector, rule, options);
    } else if (bytes_is_nocase(rule, "alldbs") ||
               bytes_is_nocase(rule, "resetdbs")) {
        selector->limits_databases = bytes_is_nocase(rule, "resetdbs");
        memset(selector->databases, 0, sizeof(selector->databases));
    } else if (rule.size >= 3 &&
               bytes_is_nocase(bytes_of(rule.data, 3), "db=")) {
        return set_databases(selector, user_skip(rule, 3), options.db_count);
    } else {
        return SYNTAX;
    }
    return NULL;
}

static bool
ends_selector(struct bytes word)
{
    return word.size > 0 && word.data[word.size - 1] == ')';
}

/* "(rule rule ...)" */
static const char *
add_selector(struct user *user, struct bytes rule, struct rules_options options)
{
    struct bytes rest = bytes_of(rule.data + 1, rule.size - 2), word;
    struct selector *selector = user_add_selector(user);
    const char *error = NULL;

    selector->has_all_channels = options.grants_channels;
    while (error == NULL && ascii_next_word(&rest, &word)) {
        error = apply_to_selector(selector, word, options);
        /* In the description, such a word would close the selector. */
        if (error == NULL && ends_selector(word)) error = SYNTAX;
    }
    return error;
}

/* ---- users ---- */

static bool
is_hash(struct bytes text)
{
    size_t i;

    for (i = 0; i < text.size; i++) {
        char c = text.data[i];

        if ((c < '0' || c > '9') && (c < 'a' || c > 'f')) return false;
    }
    return text.size == USER_HASH_BYTES;
}

/* ">password", "<password", "#hash" or "!hash" */
static const char *
change_password(struct user *user, struct bytes rule, bool may_be_gone)
{
    char digits[USER_HASH_BYTES], verb = rule.data[0];
    struct bytes hash = user_skip(rule, 1);

    if (verb == '>' || verb == '<') {
        user_hash_password(hash, digits);
        hash = bytes_of(digits, sizeof(digits));
    } else if (!is_hash(hash)) {
        return "The password hash must be exactly 64 characters and contain "
               "only lowercase hexadecimal characters";
    }
    if (verb == '<' || verb == '!') {
        if (remove_words(&user->hashes, 0, hash) || may_be_gone) return NULL;
        return "The password you are trying to remove from the user does not "
               "exist";
    }
    if (user->hashes.used == 0 || memmem(user->hashes.data, user->hashes.used,
                                         hash.data, hash.size) == NULL)
        add_word(&user->hashes, '\0', hash);
    user->is_nopass = false;
    return NULL;
}

static void
reset(struct user *user, struct rules_options options)
{
    user->is_on = user->is_nopass = user->skips_sanitizing = false;
    user->hashes.used = 0;
    user_drop_selectors(user, 0);
    user_add_selector(user)->has_all_channels = options.grants_channels;
}

static const char *
apply_rule(struct user *user, struct bytes rule, struct rules_options options)
{
    if (rule.size == 0) return NULL;
    if (rule.size > USER_TEXT_MAX) return TOO_LARGE;
    if (bytes_is_nocase(rule, "on") || bytes_is_nocase(rule, "off")) {
        user->is_on = bytes_is_nocase(rule, "on");
    } else if (bytes_is_nocase(rule, "nopass") ||
               bytes_is_nocase(rule, "resetpass")) {
        user->is_nopass = bytes_is_nocase(rule, "nopass");
        user->hashes.used = 0;
    } else if (bytes_is_nocase(rule, "sanitize-payload")) {
        user->skips_sanitizing = false;
    } else if (bytes_is_nocase(rule, "skip-sanitize-payload")) {
        user->skips_sanitizing = true;
    } else if (bytes_is_nocase(rule, "clearselectors")) {
        user_drop_selectors(user, 1);
    } else if (bytes_is_nocase(rule, "reset")) {
        reset(user, options);
    } else if (memchr("><#!", rule.data[0], 4) != NULL) {
        return change_password(user, rule, options.is_repeated);
    } else if (rule.data[0] == '(' && ends_selector(rule)) {
        return add_selector(user, rule, options);
    } else {
        return apply_to_selector(&user->selectors[0], rule, options);
    }
    return NULL;
}

/* Return the last word of the rule that begins at `first`, or `count` if it
 * opens a selector that nothing closes. */
static size_t
rule_end(const struct bytes *words, size_t count, size_t first)
{
    size_t last = first;

    if (words[first].size == 0 || words[first].data[0] != '(') return first;
    while (last < count && !ends_selector(words[last]))
        last++;
    return last;
}

static bool
fail(struct rules_error *error, struct bytes rule, const char *reason)
{
    error->reason = reason;
    (void)snprintf(error->rule, sizeof(error->rule), "%.*s",
                   (int)min_u64(rule.size, sizeof(error->rule)),
                   rule.size > 0 ? rule.data : "");
    return false;
}

/* A lower bound of the size of the description, cheap enough for every rule. */
static size_t
least_text_bytes(const struct user *user)
{
    const struct selector *root = &user->selectors[0];

    return user->hashes.used + root->keys.used + root->channels.used +
           root->command_rules.used + (size_t)user->selector_count * 8;
}

bool
rules_apply(struct user *user, const struct bytes *rules, size_t count,
            struct rules_options options, struct rules_error *error)
{
    const char *reason = NULL;
    struct buf rule = {0};
    size_t at, last;

    for (at = 0; at < count; at = last + 1) {
        last = rule_end(rules, count, at);
        if (last == count) return fail(error, rules[at], NULL);
    }
    for (at = 0; at < count && reason == NULL;) {
        rule.used = 0;
        for (last = rule_end(rules, count, at); at <= last; at++) {
            if (rule.used > USER_TEXT_MAX) continue;
            if (rule.used > 0) buf_must_add(&rule, " ", 1);
            buf_must_add(&rule, rules[at].data,
                         min_u64(rules[at].size, USER_TEXT_MAX + 1));
        }
        reason = apply_rule(user, buf_bytes(&rule), options);
        if (least_text_bytes(user) > USER_TEXT_MAX) reason = TOO_LARGE;
    }
    if (reason == NULL) user_seal(user);
    if (reason == NULL && user->text.used > USER_TEXT_MAX) reason = TOO_LARGE;
    if (reason != NULL) (void)fail(error, buf_bytes(&rule), reason);
    buf_deinit(&rule);
    return reason == NULL;
}

bool
rules_apply_text(struct user *user, struct bytes text,
                 struct rules_options options, struct rules_error *error)
{
    struct bytes *words, word;
    size_t count = 0;
    bool is_ok;

    if (text.size > 4 * USER_TEXT_MAX)
        return fail(error, BYTES_LIT(""), TOO_LARGE);
    words = mem_must_array(NULL, text.size / 2 + 1, sizeof(*words));
    while (ascii_next_word(&text, &word))
        words[count++] = word;
    is_ok = rules_apply(user, words, count, options, error);
    mem_free(words);
    return is_ok;
}

struct rules_options
rules_options_of(const struct settings *settings)
{
    return (struct rules_options){
        .db_count = (uint32_t)settings_int(settings, SETTING_DATABASES),
        .grants_channels = settings_int(settings, SETTING_ACL_PUBSUB_DEFAULT) ==
                           PUBSUB_ALL_CHANNELS};
}

const char *
rules_refuse_name(struct bytes name)
{
    if (has_blank(name))
        return "Usernames can't contain spaces or null characters";
    if (name.size == 0 || name.size > USER_NAME_MAX)
        return "Usernames must have 1 to 1024 characters";
    return NULL;
}

struct user *
rules_new_user(struct bytes name, struct rules_options options)
{
    struct user *user = user_new(name);

    reset(user, options);
    return user;
}

struct user *
rules_rebuild(struct bytes name, struct bytes text)
{
    const struct rules_options options = {.is_lenient = true,
                                          .db_count = STORE_DBS};
    struct user *user = user_new(name);
    struct rules_error error;

    if (!rules_apply_text(user, text, options, &error)) {
        reset(user, options);
        user_seal(user);
    }
    return user;
}
