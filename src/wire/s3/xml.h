/* The XML of requests and responses. expat parses it. A DTD is refused, so no entity is ever
 * expanded or fetched. Attributes are skipped, and namespaces are not checked. */
#pragma once

#include "base/arena.h"
#include "base/buf.h"
#include "wire/s3/errors.h"

/* CompleteMultipartUpload with 10,000 parts is the largest document. */
#define S3_XML_BYTES_MAX    (4 * MIB)
#define S3_XML_ELEMENTS_MAX 65536
#define S3_XML_DEPTH_MAX    8

struct s3_element {
    str name;
    str text; /* untrimmed; empty if the element has children */
    const struct s3_element *children, *next;
};

/* The elements are in the arena. */
MUST_USE enum s3_error s3_xml_parse(str document, struct mem_arena *arena,
                                    const struct s3_element **root);
const struct s3_element *s3_xml_child(const struct s3_element *parent,
                                      const char *name); /* the first; NULL: none */

/* Appends <name>text</name>. XML 1.0 cannot hold control characters. They become character
 * references, as at AWS, and clients that need such names ask for encoding-type=url. */
void s3_xml_put(struct buf *out, const char *name, str text);
void s3_xml_put_error(struct buf *out, enum s3_error error, str resource);
