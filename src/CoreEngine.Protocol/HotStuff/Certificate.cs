using System;
using System.Buffers.Binary;
using System.Numerics;
using CoreEngine.Model;
using CoreEngine.Model.Signing;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>A reusable quorum certificate (QC, of votes) or timeout certificate (TC, of timeouts).</summary>
/// <remarks>
/// Layout: <c>statement | u64 signer bitmap | signatures in bit order</c>. In a TC each signature is followed by the
/// view of its signer's highest QC. All zeros stand for the genesis QC, or for no TC.
/// </remarks>
internal sealed class Certificate(SignatureDomain domain)
{
    internal const int HeaderBytes = Statement.Bytes + sizeof(ulong);

    private readonly ByteList _entries = new();
    private Statement _statement;

    internal SignatureDomain Domain { get; } = domain;

    internal ref readonly Statement Statement => ref _statement;

    internal View View => _statement.View;

    internal ulong Signers { get; private set; }

    internal int Count => BitOperations.PopCount(Signers);

    /// <summary>For a TC, the highest QC view that any signer reported.</summary>
    internal View HighestReported
    {
        get
        {
            View highest = default;
            for (int offset = Signature.Bytes; offset < _entries.Length; offset += EntryBytes)
            {
                View reported = View.Read(_entries.Span[offset..]);
                highest = reported > highest ? reported : highest;
            }

            return highest;
        }
    }

    private bool IsTimeout => Domain == SignatureDomain.Timeout;

    private int EntryBytes => Signature.Bytes + (IsTimeout ? View.Bytes : 0);

    internal bool Contains(int member) => ((Signers >> member) & 1) != 0;

    internal void Reset(in Statement statement)
    {
        _statement = statement;
        Signers = 0;
        _entries.Clear();
    }

    internal void Add(int member, in SignedStatement signed)
    {
        Invariant.Holds(!Contains(member));
        Span<byte> entry = _entries.Insert(OffsetOf(member), EntryBytes);
        signed.Signature[..].CopyTo(entry);
        if (IsTimeout)
        {
            signed.Statement.Justify.Write(entry[Signature.Bytes..]);
        }

        Signers |= 1UL << member;
    }

    internal SignedStatement SignedBy(int member)
    {
        ReadOnlySpan<byte> entry = _entries.Span[OffsetOf(member)..];
        return IsTimeout
            ? new(Statement.ForTimeout(View.Term, View.Read(entry[Signature.Bytes..])), entry)
            : new(_statement, entry);
    }

    internal void CopyFrom(Certificate other)
    {
        _statement = other._statement;
        Signers = other.Signers;
        _entries.Clear().Append(other._entries.Span);
    }

    /// <summary>Consumes a certificate that names a quorum of members. Does not verify the signatures.</summary>
    internal bool TryRead(scoped ref ReadOnlySpan<byte> source, Committee committee)
    {
        if (source.Length < HeaderBytes || !Statement.TryRead(ref source, out _statement))
        {
            return false;
        }

        Signers = BinaryPrimitives.ReadUInt64LittleEndian(source);
        int end = sizeof(ulong) + (Count * EntryBytes);
        bool isComplete = View.Term == 0
            ? Signers == 0 && _statement == default
            : Count >= committee.Quorum && BitOperations.Log2(Signers) < committee.Count;
        bool isInRange = (_statement.Justify.Term | _statement.Justify.Round) <= long.MaxValue;
        if (!isComplete || !isInRange || source.Length < end)
        {
            return false;
        }

        _entries.Clear().Append(source[sizeof(ulong)..end]);
        source = source[end..];
        return !IsTimeout || _statement == Statement.ForTimeout(View.Term, default);
    }

    internal void WriteTo(ByteList target)
    {
        _statement.Write(target.Extend(Statement.Bytes));
        target.Append(Signers);
        target.Append(_entries.Span);
    }

    private int OffsetOf(int member) => BitOperations.PopCount(Signers & ((1UL << member) - 1)) * EntryBytes;
}
