"""Content-addressed file storage: the local blob store and downloads from peers.

A blob is a file that has been split into chunks. Its manifest lists the chunks' hashes, and the manifest's
hash identifies the blob. Storage nodes keep every blob, and other machines keep a cache.

- `store`: `BlobStore`, the chunks and manifests on this disk. Start here.
- `swarm`: `Swarm` downloads a blob from peers, using `chunk_exchange` for each chunk.
- `reconciler`: downloads required blobs in the background, and deletes unreferenced ones.
- `cache`: evicts cached blobs when space runs short.
"""
