"""Requests of the S3 API take as many steps in a large bucket as in a small one."""
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from growth import compare

from lib.s3 import KIB, S3Cluster, data, read, upload_parts

BUCKET = "measured"
SHARE = 10  # of the sizes of the other protocols, because boto3 is slow


def requests(cluster: S3Cluster) -> dict[str, Callable[[], object]]:
    s3 = cluster.s3()
    return {
        "a small PUT": lambda: s3.put_object(Bucket=BUCKET, Key="small", Body=b"1"),
        "a large PUT": lambda: s3.put_object(Bucket=BUCKET, Key="large", Body=data(100 * KIB)),
        "a GET": lambda: read(s3, BUCKET, "large"),
        "a DELETE": lambda: s3.delete_object(Bucket=BUCKET, Key="small"),
        "a page": lambda: s3.list_objects_v2(Bucket=BUCKET, Prefix="many/", MaxKeys=10),
        "a listing of folders": lambda: s3.list_objects_v2(Bucket=BUCKET, Delimiter="/"),
        "a multipart upload": lambda: s3.complete_multipart_upload(
            **upload_parts(s3, BUCKET, "parts", [b"1"])),
    }


def check(cluster: S3Cluster, steps: Callable[[], float], sizes: tuple[int, int],
          ratio: float) -> list[str]:
    """Returns a line for each request."""
    s3 = cluster.s3()
    s3.create_bucket(Bucket=BUCKET)

    def grow(first: int, end: int) -> dict[str, Callable[[], object]]:
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda i: s3.put_object(Bucket=BUCKET, Key=f"many/{i}"),
                          range(first, end)))
        return requests(cluster)

    return compare(grow, steps, (sizes[0] // SHARE, sizes[1] // SHARE), ratio)
