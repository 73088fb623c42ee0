using System;

namespace CoreEngine.Protocol.Log;

/// <summary>The persistent state that a replica may have lost.</summary>
[Flags]
internal enum StateLoss : byte
{
    None = 0,

    /// <summary>It may have acknowledged entries whose indexes are unknown.</summary>
    Log = 1,

    /// <summary>It may have voted in an unknown term.</summary>
    Vote = 2,

    All = Log | Vote,
}
