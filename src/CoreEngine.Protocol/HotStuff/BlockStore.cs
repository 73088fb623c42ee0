using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Model.Signing;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>A block in memory. Instances are reused.</summary>
internal sealed class StoredBlock
{
    internal ByteList Buffer { get; } = new();

    internal Block Block => new(Buffer.Span);

    internal Digest Id { get; set; }

    /// <summary>The last view in which this replica voted for it.</summary>
    internal View VotedIn { get; set; }

    internal bool IsSaved { get; set; }
}

/// <summary>The verified QCs of the latest heights, and the blocks that may still be needed.</summary>
internal sealed class BlockStore
{
    /// <summary>The number of heights kept.</summary>
    internal const int Window = 16;

    private readonly Certificate?[] _certificates = new Certificate?[Window];
    private readonly List<StoredBlock> _blocks = [];
    private readonly Stack<StoredBlock> _free = new();

    /// <summary>The latest accepted proposal. Its block and its parent are kept.</summary>
    internal Statement Proposal { get; set; }

    /// <summary>The highest height known to be committed.</summary>
    internal ulong CommittedHeight { get; private set; }

    internal Certificate? CertificateAt(ulong height) =>
        _certificates[height % Window] is { } qc && qc.Statement.Height == height ? qc : null;

    internal void Add(Certificate qc)
    {
        ulong height = qc.Statement.Height;
        if (height == 0)
        {
            return;
        }

        CommittedHeight = ulong.Max(CommittedHeight, height - 1);
        Certificate slot = _certificates[height % Window] ??= new Certificate(SignatureDomain.Vote);
        if (height > slot.Statement.Height || (height == slot.Statement.Height && qc.View > slot.View))
        {
            slot.CopyFrom(qc);
        }
    }

    internal StoredBlock? Find(in Digest id)
    {
        for (int i = _blocks.Count - 1; i >= 0; i--)
        {
            if (_blocks[i].Id == id)
            {
                return _blocks[i];
            }
        }

        return null;
    }

    internal StoredBlock Add(in Digest id, Block block)
    {
        if (Find(id) is { } known)
        {
            return known;
        }

        StoredBlock stored = _free.Count > 0 ? _free.Pop() : new StoredBlock();
        stored.Buffer.Clear().Append(block.Encoded);
        (stored.Id, stored.VotedIn, stored.IsSaved) = (id, default, false);
        _blocks.Add(stored);
        return stored;
    }

    /// <summary>Whether a QC in the window or the latest proposal names a block.</summary>
    internal bool IsReferenced(ulong height, in Digest id) =>
        CertificateAt(height)?.Statement.BlockId == id || CertificateAt(height + 1)?.Statement.ParentId == id
        || Proposal.BlockId == id || Proposal.ParentId == id;

    /// <summary>Frees unreferenced blocks, except those whose votes could still form the highest QC.</summary>
    internal void Prune(View highQC)
    {
        for (int i = _blocks.Count - 1; i >= 0; i--)
        {
            StoredBlock stored = _blocks[i];
            if (stored.VotedIn <= highQC && !IsReferenced(stored.Block.Height, stored.Id))
            {
                _blocks.RemoveAt(i);
                _free.Push(stored);
            }
        }
    }
}
