namespace CoreEngine;

/// <summary>The thread on which a caller continues after its proposal completes.</summary>
public enum Resumption
{
    /// <summary>A thread pool thread.</summary>
    Pool,

    /// <summary>The shard's thread, unless many proposals complete together. This saves two thread wake-ups. The code
    /// up to the next await must be short and must not block, because the whole shard waits for it.</summary>
    Inline,
}
