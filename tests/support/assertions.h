/*
 * assertions.h - the part of <criterion/new/assert.h> that the tests use.
 *
 * Criterion expands each assertion to kilobytes of code, which takes most of
 * a test's compile time. These macros call a function instead. A failure shows
 * the condition, the values of its comparison, and the optional message.
 *
 *     cr_expect(eq(u32, count, 3), "seed %u", seed);
 */
#ifndef SUPPORT_ASSERTIONS_H
#define SUPPORT_ASSERTIONS_H

#include <criterion/criterion.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

enum { ORDER_LESS = 1, ORDER_EQUAL = 2, ORDER_GREATER = 4, ORDER_NAN = 8 };

/* The operands of the last false comparison, until an assertion ends. */
static thread_local char assertion_values[1024];

static inline bool
assertion_numbers(long double a, long double b, int wanted)
{
    if (wanted & (a < b    ? ORDER_LESS
                  : a == b ? ORDER_EQUAL
                  : a > b  ? ORDER_GREATER
                           : ORDER_NAN))
        return true;
    (void)snprintf(assertion_values, sizeof(assertion_values),
                   " with %.20Lg and %.20Lg", a, b);
    return false;
}

static inline bool
assertion_strings(const char *a, const char *b, int wanted)
{
    int order = strcmp(a, b);

    if (assertion_numbers(order, 0, wanted)) return true;
    (void)snprintf(assertion_values, sizeof(assertion_values),
                   " with \"%.500s\" and \"%.500s\"", a, b);
    return false;
}

static inline bool
assertion_passes(bool condition)
{
    if (condition) assertion_values[0] = '\0';
    return condition;
}

__attribute__((format(printf, 4, 5))) static inline void
assertion_report(const char *file, unsigned line, const char *condition,
                 const char *format, ...)
{
    char text[8192];
    int used =
        snprintf(text, sizeof(text), "%.1000s%s", condition, assertion_values);
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text + used, sizeof(text) - (size_t)used, format, args);
    va_end(args);
    assertion_values[0] = '\0';
    criterion_send_assert(&(struct criterion_assert_stats){
        .message = text, .file = file, .line = line});
}

static_assert(__LDBL_MANT_DIG__ >= 64, "a long double holds any integer");

/* clang-format off */
#define ASSERTION(then, text, condition, ...) do { \
    if (!assertion_passes(condition)) { \
        assertion_report(__FILE__, __LINE__, text, " " __VA_ARGS__); \
        then; \
    } } while (0)

#undef cr_assert
#undef cr_expect
#define cr_assert(condition, ...) \
    ASSERTION(criterion_abort_test(), #condition, condition, __VA_ARGS__)
#define cr_expect(condition, ...) \
    ASSERTION((void)0, #condition, condition, __VA_ARGS__)
#define cr_fatal(...) do { \
    assertion_report(__FILE__, __LINE__, "", __VA_ARGS__); \
    criterion_abort_test(); } while (0)

#define COMPARE_AS(type, a, b, how) assertion_numbers((type)(a), (type)(b), how)
#define COMPARE_chr(...) COMPARE_AS(char, __VA_ARGS__)
#define COMPARE_dbl(...) COMPARE_AS(double, __VA_ARGS__)
#define COMPARE_i32(...) COMPARE_AS(int32_t, __VA_ARGS__)
#define COMPARE_i64(...) COMPARE_AS(int64_t, __VA_ARGS__)
#define COMPARE_int(...) COMPARE_AS(int, __VA_ARGS__)
#define COMPARE_long(...) COMPARE_AS(long, __VA_ARGS__)
#define COMPARE_ptr(...) COMPARE_AS(uintptr_t, __VA_ARGS__)
#define COMPARE_str assertion_strings
#define COMPARE_sz(...) COMPARE_AS(size_t, __VA_ARGS__)
#define COMPARE_u8(...) COMPARE_AS(uint8_t, __VA_ARGS__)
#define COMPARE_u16(...) COMPARE_AS(uint16_t, __VA_ARGS__)
#define COMPARE_u32(...) COMPARE_AS(uint32_t, __VA_ARGS__)
#define COMPARE_u64(...) COMPARE_AS(uint64_t, __VA_ARGS__)

#define eq(tag, a, b) COMPARE_##tag((a), (b), ORDER_EQUAL)
#define ne(tag, a, b) COMPARE_##tag((a), (b), ~ORDER_EQUAL)
#define lt(tag, a, b) COMPARE_##tag((a), (b), ORDER_LESS)
#define le(tag, a, b) COMPARE_##tag((a), (b), ORDER_LESS | ORDER_EQUAL)
#define gt(tag, a, b) COMPARE_##tag((a), (b), ORDER_GREATER)
#define ge(tag, a, b) COMPARE_##tag((a), (b), ORDER_GREATER | ORDER_EQUAL)
#define epsilon_eq(tag, a, b, most) le(tag, __builtin_fabs((a) - (b)), most)
#define not(condition) (!(condition))
/* clang-format on */

#endif
