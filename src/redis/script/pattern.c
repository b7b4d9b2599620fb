/*
 * A backtracking matcher with an explicit stack. Patterns have no alternation,
 * so only a quantified item leaves a choice: to match one character fewer or,
 * for '-', one more.
 */
#include "redis/script/pattern.h"

enum { CHOICES_MAX = 256, SCAN_PIECE = 256 };

/* A single character, class or set in the pattern. */
struct item {
    const char *start, *end;
};

struct choice {
    struct item item; /* its quantifier follows it */
    size_t at, least;
    uint32_t capture_count, unfinished;
};

struct matcher {
    struct pattern_match *match;
    struct vm *vm;
    const unsigned char *text;
    size_t size;
    const char *next; /* in the pattern */
    size_t at;        /* in the text */
    uint32_t choice_count;
    struct choice choices[CHOICES_MAX];
};

/* ---- single characters ---- */

static inline bool
is_between(unsigned c, unsigned first, unsigned last)
{
    return c - first <= last - first;
}

/* Does "%name" match c? Classes are those of the C locale. */
static bool
matches_escape(unsigned c, unsigned name)
{
    bool is_letter = is_between(c | 0x20, 'a', 'z');
    bool is_digit = is_between(c, '0', '9');
    bool is_member;

    switch (is_between(name, 'A', 'Z') ? name | 0x20 : name) {
    case 'a': is_member = is_letter; break;
    case 'c': is_member = c < ' ' || c == 127; break;
    case 'd': is_member = is_digit; break;
    case 'l': is_member = is_between(c, 'a', 'z'); break;
    case 'p':
        is_member = is_between(c, '!', '~') && !is_letter && !is_digit;
        break;
    case 's': is_member = c == ' ' || is_between(c, '\t', '\r'); break;
    case 'u': is_member = is_between(c, 'A', 'Z'); break;
    case 'w': is_member = is_letter || is_digit; break;
    case 'x': is_member = is_digit || is_between(c | 0x20, 'a', 'f'); break;
    case 'z': is_member = c == 0; break;
    default: return c == name;
    }
    return is_member == (name >= 'a');
}

static bool
matches_set(unsigned c, struct item set)
{
    const unsigned char *at = (const unsigned char *)set.start + 1;
    const unsigned char *bracket = (const unsigned char *)set.end - 1;
    bool is_negated = *at == '^', is_member = false;

    for (at += is_negated; at < bracket && !is_member; at++) {
        if (at[0] == '%') {
            is_member = matches_escape(c, *++at);
        } else if (at[1] == '-' && at + 2 < bracket) {
            is_member = at[0] <= c && c <= at[2];
            at += 2;
        } else {
            is_member = at[0] == c;
        }
    }
    return is_member != is_negated;
}

static inline bool
matches_at(const struct matcher *matcher, struct item item, size_t at)
{
    unsigned c;

    if (at >= matcher->size) return false;
    c = matcher->text[at];
    switch (item.start[0]) {
    case '.': return true;
    case '%': return matches_escape(c, (unsigned char)item.start[1]);
    case '[':
        vm_work(matcher->vm, (size_t)(item.end - item.start));
        return matches_set(c, item);
    default: return c == (unsigned char)item.start[0];
    }
}

static struct item
parse_item(const struct matcher *matcher, const char *start)
{
    lua_State *lua = matcher->match->lua;
    const char *at = start + 1;

    if (*start == '%') {
        if (*at++ == '\0') vm_error(lua, "malformed pattern (ends with '%%')");
    } else if (*start == '[') {
        at += *at == '^';
        do {
            if (*at == '\0') vm_error(lua, "malformed pattern (missing ']')");
            at += at[0] == '%' && at[1] != '\0' ? 2 : 1;
        } while (*at != ']');
        vm_work(matcher->vm, (size_t)(++at - start));
    }
    return (struct item){start, at};
}

/* ---- items with a choice ---- */

static void
add_choice(struct matcher *matcher, struct item item, size_t least)
{
    const struct pattern_match *match = matcher->match;

    if (matcher->choice_count == CHOICES_MAX)
        vm_error(match->lua, "pattern too complex");
    matcher->choices[matcher->choice_count++] = (struct choice){
        item, matcher->at, least, match->capture_count, match->unfinished};
}

static bool
match_item(struct matcher *matcher)
{
    struct item item = parse_item(matcher, matcher->next);
    char quantifier = *item.end;
    size_t least = matcher->at + (quantifier == '+');

    matcher->next = item.end + 1;
    switch (quantifier) {
    case '-': add_choice(matcher, item, least); return true;
    case '?': matcher->at += matches_at(matcher, item, matcher->at); break;
    case '*':
    case '+':
        while (matches_at(matcher, item, matcher->at))
            if (++matcher->at % SCAN_PIECE == 0)
                vm_work(matcher->vm, SCAN_PIECE);
        break;
    default:
        matcher->next = item.end;
        return matches_at(matcher, item, matcher->at++);
    }
    if (matcher->at > least) add_choice(matcher, item, least);
    return matcher->at >= least;
}

static bool
backtrack(struct matcher *matcher)
{
    for (; matcher->choice_count > 0; matcher->choice_count--) {
        struct choice *choice = &matcher->choices[matcher->choice_count - 1];

        if (*choice->item.end == '-') {
            if (!matches_at(matcher, choice->item, choice->at)) continue;
            choice->at++;
        } else {
            if (choice->at == choice->least) continue;
            choice->at--;
        }
        matcher->at = choice->at;
        matcher->next = choice->item.end + 1;
        matcher->match->capture_count = choice->capture_count;
        matcher->match->unfinished = choice->unfinished;
        return true;
    }
    return false;
}

/* ---- other items ---- */

static void
open_capture(struct matcher *matcher)
{
    struct pattern_match *match = matcher->match;
    uint32_t index = match->capture_count++, bit;

    if (index == PATTERN_CAPTURES_MAX)
        vm_error(match->lua, "too many captures");
    bit = UINT32_C(1) << index;
    match->captures[index].start = matcher->at;
    if (*++matcher->next == ')') {
        matcher->next++;
        match->positions |= bit;
    } else {
        match->unfinished |= bit;
    }
}

static void
close_capture(struct matcher *matcher)
{
    struct pattern_match *match = matcher->match;
    int index;

    if (match->unfinished == 0) vm_error(match->lua, "invalid pattern capture");
    index = 31 - __builtin_clz(match->unfinished);
    match->captures[index].end = matcher->at;
    match->unfinished &= ~(UINT32_C(1) << index);
    matcher->next++;
}

/* %bxy */
static bool
match_balanced(struct matcher *matcher)
{
    const unsigned char *pair = (const unsigned char *)matcher->next + 2;
    size_t depth = 1, at = matcher->at;

    if (pair[0] == '\0' || pair[1] == '\0')
        vm_error(matcher->match->lua, "unbalanced pattern");
    if (at == matcher->size || matcher->text[at] != pair[0]) return false;
    while (depth > 0 && ++at < matcher->size) {
        if (matcher->text[at] == pair[1]) {
            depth--;
        } else if (matcher->text[at] == pair[0]) {
            depth++;
        }
    }
    vm_work(matcher->vm, at - matcher->at);
    matcher->at = at + 1;
    matcher->next += 4;
    return depth == 0;
}

/* %f[set] */
static bool
match_frontier(struct matcher *matcher)
{
    size_t at = matcher->at;
    struct item set;

    if (matcher->next[2] != '[')
        vm_error(matcher->match->lua, "missing '[' after '%%f' in pattern");
    set = parse_item(matcher, matcher->next + 2);
    matcher->next = set.end;
    return !matches_set(at > 0 ? matcher->text[at - 1] : 0, set) &&
           matches_set(at < matcher->size ? matcher->text[at] : 0, set);
}

/* %1 to %9 */
static bool
match_again(struct matcher *matcher)
{
    const struct pattern_match *match = matcher->match;
    uint32_t index = (uint32_t)(matcher->next[1] - '1');
    size_t start, size, at = matcher->at;

    if (index >= match->capture_count || (match->unfinished >> index & 1))
        vm_error(match->lua, "invalid capture index");
    if (match->positions >> index & 1) return false;
    start = match->captures[index].start;
    size = match->captures[index].end - start;
    if (size > matcher->size - at) return false;
    vm_work(matcher->vm, size / 16);
    matcher->at += size;
    matcher->next += 2;
    return memcmp(matcher->text + start, matcher->text + at, size) == 0;
}

static inline bool
match_next(struct matcher *matcher)
{
    const char *next = matcher->next;

    switch (next[0]) {
    case '(': open_capture(matcher); return true;
    case ')': close_capture(matcher); return true;
    case '$':
        if (next[1] != '\0') break;
        matcher->next++;
        return matcher->at == matcher->size;
    case '%':
        if (next[1] == 'b') return match_balanced(matcher);
        if (next[1] == 'f') return match_frontier(matcher);
        if (next[1] >= '0' && next[1] <= '9') return match_again(matcher);
        break;
    default: break;
    }
    return match_item(matcher);
}

static bool
match_from(struct matcher *matcher, size_t start)
{
    struct pattern_match *match = matcher->match;

    matcher->at = start;
    matcher->next = match->pattern;
    matcher->choice_count = 0;
    match->capture_count = match->unfinished = match->positions = 0;
    while (*matcher->next != '\0') {
        vm_work(matcher->vm, 2);
        if (!match_next(matcher) && !backtrack(matcher)) return false;
    }
    match->start = start;
    match->end = matcher->at;
    return true;
}

bool
pattern_search(struct pattern_match *match, size_t from, bool is_anchored)
{
    struct matcher matcher; /* the choices need no initial value */

    matcher.match = match;
    matcher.vm = vm_of(match->lua);
    matcher.text = (const unsigned char *)match->subject.data;
    matcher.size = match->subject.size;
    for (; from <= matcher.size; from++) {
        if (match_from(&matcher, from)) return true;
        if (is_anchored) break;
    }
    return false;
}
