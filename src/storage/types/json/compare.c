#include "storage/types/json/compare.h"

#include <math.h>

enum { BYTES_PER_STEP = 256 };

__extension__ typedef __int128 int128;

static int128
integer_of(const struct doc_value *number)
{
    return number->kind == DOC_INTEGER ? (int128)number->integer
                                       : (int128)number->large;
}

static double
double_of(const struct doc_value *number)
{
    if (number->kind == DOC_DOUBLE) return number->real;
    return number->kind == DOC_INTEGER ? (double)number->integer
                                       : (double)number->large;
}

/* Return false if the values have no order. */
static bool
compare(const struct doc_value *one, const struct doc_value *other,
        int64_t *steps, int *order)
{
    if (one->kind == DOC_STRING && other->kind == DOC_STRING) {
        *steps -= (int64_t)(min_u64(one->text.size, other->text.size) /
                            BYTES_PER_STEP);
        *order = bytes_compare(one->text, other->text);
    } else if (!doc_is_number(one) || !doc_is_number(other)) {
        return false;
    } else if (one->kind == DOC_DOUBLE || other->kind == DOC_DOUBLE) {
        *order = (double_of(one) > double_of(other)) -
                 (double_of(one) < double_of(other));
    } else {
        *order = (integer_of(one) > integer_of(other)) -
                 (integer_of(one) < integer_of(other));
    }
    return true;
}

bool
doc_less(const struct doc_value *one, const struct doc_value *other,
         int64_t *steps)
{
    int order;

    return compare(one, other, steps, &order) && order < 0;
}

bool
doc_equal(const struct doc_value *one, const struct doc_value *other,
          int64_t *steps)
{
    struct doc_children children;
    struct doc_node node, peer;
    struct doc_span span;
    int order;

    if (--*steps < 0) return false;
    if (compare(one, other, steps, &order)) return order == 0;
    if (one->kind != other->kind) return false;
    if (!doc_is_container(one)) return true;
    span = doc_span_of(other);
    if (doc_span_of(one).count != span.count) return false;
    doc_children_open(&children, one);
    while (doc_children_next(&children, &node)) {
        *steps -= (int64_t)(node.name.size / BYTES_PER_STEP);
        if (one->kind == DOC_ARRAY) {
            peer = doc_at(other->doc, span.first++);
        } else if (!doc_find(other, node.name, &peer)) {
            return false;
        }
        if (!doc_equal(&node.value, &peer.value, steps)) return false;
    }
    return true;
}

static bool
fits(int128 number)
{
    return number >= INT64_MIN && number <= UINT64_MAX;
}

/* The factors fit, so only the product of two unsigned ones can wrap. */
static bool
multiply(int128 left, int128 right, int128 *out)
{
    if (left > INT64_MAX && right > 1) return false;
    if (right > INT64_MAX && left > 1) return false;
    *out = left * right;
    return fits(*out);
}

static bool
power(int128 base, uint64_t exponent, int128 *out)
{
    for (*out = 1; exponent > 0; exponent >>= 1) {
        if ((exponent & 1) && !multiply(*out, base, out)) return false;
        if (exponent > 1 && !multiply(base, base, &base)) return false;
    }
    return true;
}

bool
doc_calculate(enum doc_operator operation, const struct doc_value *left,
              const struct doc_value *right, struct doc_value *out)
{
    double a = double_of(left), b = double_of(right);
    int128 result = 0;
    bool is_exact;

    if (left->kind == DOC_DOUBLE || right->kind == DOC_DOUBLE ||
        (operation == DOC_POWER && b < 0)) {
        out->kind = DOC_DOUBLE;
        out->real = operation == DOC_ADD ? a + b : a * b;
        if (operation == DOC_POWER) out->real = pow(a, b);
        return isfinite(out->real);
    }
    if (operation == DOC_ADD) {
        result = integer_of(left) + integer_of(right);
        is_exact = fits(result);
    } else if (operation == DOC_MULTIPLY) {
        is_exact = multiply(integer_of(left), integer_of(right), &result);
    } else {
        is_exact = power(integer_of(left), right->large, &result);
    }
    out->kind = result > INT64_MAX ? DOC_UNSIGNED : DOC_INTEGER;
    out->large = (uint64_t)result;
    return is_exact;
}
