using System.Collections.Generic;

namespace CoreEngine.Protocol.Sessions;

/// <summary>Shares a table among members that may be malicious: each may hold as many slots as are free.</summary>
/// <remarks>Signer 0, as in Raft groups, is not limited.</remarks>
internal sealed class SignerQuota
{
    private readonly Dictionary<uint, int> _held = [];

    /// <summary>The most slots that one signer holds.</summary>
    internal int FindLargest()
    {
        int largest = 0;
        foreach (int held in _held.Values)
        {
            largest = int.Max(largest, held);
        }

        return largest;
    }

    internal bool IsExhausted(uint signer, int free) => signer != 0 && _held.GetValueOrDefault(signer) >= free;

    internal void Add(uint signer, int change)
    {
        if (signer != 0 && (_held[signer] = _held.GetValueOrDefault(signer) + change) == 0)
        {
            _ = _held.Remove(signer);
        }
    }
}
