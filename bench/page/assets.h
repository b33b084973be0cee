/* assets.h: the page's own files as terminated texts. embed.py makes them during the build. */
#ifndef BENCH_PAGE_ASSETS_H
#define BENCH_PAGE_ASSETS_H

extern const unsigned char page_template[]; /* page.html, with a {{name}} for each part. */
extern const unsigned char page_style[];
extern const unsigned char page_script[];

#endif
