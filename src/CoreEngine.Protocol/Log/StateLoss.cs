using System;

namespace CoreEngine.Protocol.Log;

/// <summary>What recovery could not find out.</summary>
[Flags]
internal enum StateLoss : byte
{
    None = 0,

    /// <summary>Entries may have been acknowledged of which not even the indexes are known.</summary>
    Log = 1,

    /// <summary>A vote may have been given in a term that is not known.</summary>
    Vote = 2,

    All = Log | Vote,
}
