using System.Collections.Generic;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Protocol.Checkpoints;

namespace CoreEngine.Checkpoints;

/// <summary>Hashes single entries of the log as the leaves of private proofs, one at a time.</summary>
internal sealed class CommandHashes(GroupContext group)
{
    private const int KnownMax = 1024;

    private readonly Dictionary<ulong, Digest?> _known = [];
    private LeafLoader? _loader;

    internal bool IsBusy => _loader is not null;

    /// <summary>The total size of the leaves hashed so far.</summary>
    internal long Bytes { get; private set; }

    /// <param name="index">An applied entry.</param>
    /// <param name="hash">Null if the entry is trimmed or corrupt.</param>
    /// <returns>False while an entry is being read from disk.</returns>
    internal bool TryGet(ulong index, out Digest? hash)
    {
        if (!_known.ContainsKey(index))
        {
            _loader ??= new LeafLoader(group, new HistoryLeaf(index), index);
            Step();
        }

        return _known.TryGetValue(index, out hash);
    }

    internal void Step()
    {
        if (_loader?.TryFinish() != true)
        {
            return;
        }

        if (_known.Count == KnownMax)
        {
            _known.Clear();
        }

        HistoryLeaf leaf = _loader.Leaf;
        _known[leaf.First] = leaf.Next > leaf.First ? Digest.Of(leaf.Bytes) : null;
        Bytes += leaf.Bytes.Length;
        Stop();
    }

    internal void Stop()
    {
        _loader?.Close();
        _loader = null;
    }
}
