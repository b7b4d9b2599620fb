/*
 * geohash.h - positions on Earth as sorted set scores.
 *
 * A score interleaves 26 bits of longitude (odd bits) and latitude (even
 * bits), so each cell of a square grid is one range of scores. The encoding and
 * the Earth's radius are Redis's, because clients can read the scores.
 */
#ifndef STORAGE_TYPES_GEOHASH_H
#define STORAGE_TYPES_GEOHASH_H

#include "base/bytes.h"

enum { GEOHASH_TEXT_BYTES = 11, GEOHASH_RANGES_MAX = 48 };

struct geo_point { /* degrees */
    double longitude, latitude;
};

/* Latitudes end at 85.05112878 degrees, as in the Web Mercator projection. */
bool geohash_is_valid(struct geo_point point);
/* The point must be valid. */
double geohash_encode(struct geo_point point);
/* Return the centre of the score's cell. Accepts any score. */
struct geo_point geohash_decode(double score);
/* The standard base-32 geohash, not terminated. */
void geohash_text(struct geo_point point, char out[GEOHASH_TEXT_BYTES]);
/* Return the metres of m, km, ft or mi in any case, or else 0. */
double geohash_unit_m(struct bytes name);
/* Great-circle distance. */
double geohash_distance_m(struct geo_point a, struct geo_point b);

struct geo_area {
    struct geo_point centre;
    bool is_box;
    double half_width_m, half_height_m; /* of a circle: both the radius */
    const struct geo_point *vertices;   /* of a polygon; borrowed */
    uint32_t vertex_count;
};

/* Edges are straight in longitude and latitude, and never cross the date line.
 * The centre is the mean of the vertices on the sphere. */
struct geo_area geohash_polygon(const struct geo_point *vertices,
                                uint32_t count);

/* If the point is inside, return true and its distance from the centre. */
bool geohash_contains(const struct geo_area *area, struct geo_point point,
                      double *distance_m);

struct score_range {
    double from, below;
};

/* Fill ascending, disjoint ranges that hold every point of the area, and some
 * around it. Return their number. */
uint32_t geohash_cover(const struct geo_area *area,
                       struct score_range ranges[GEOHASH_RANGES_MAX]);

#endif
