using System;
using System.IO;
using CoreEngine.Crypto;
using CoreEngine.HotStuff;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol.HotStuff;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Cli.Commands;

/// <summary>Rebuilds one group's HotStuff blocks from its log and verifies their quorum certificates.</summary>
/// <remarks>The keys come from the previous block's marker, so a block after a gap cannot be verified.</remarks>
internal sealed class BlockAudit(ClusterId cluster, uint group)
{
    private readonly ByteBuffer _commands = new();
    private readonly ByteBuffer _block = new();
    private readonly Certificate _proof = new(SignatureDomain.Vote);
    private Committee? _committee;
    private ulong _lastIndex;
    private bool _hasGap;
    private long _verified;
    private long _skipped;
    private long _invalid;
    private ulong _firstInvalid;

    internal void OnRecord(in RecordHeader header, ReadOnlySpan<byte> record)
    {
        if (header.Type != RecordType.Entry)
        {
            return;
        }

        _hasGap |= header.Index != unchecked(_lastIndex + 1);
        _lastIndex = header.Index;
        if (!BlockMarker.TryRead(record, out BlockMarker marker) || RingOf(marker) is not { } ring)
        {
            _hasGap |= !BlockMarker.TryAddCommand(_commands, header, record);
            return;
        }

        var next = new Committee(ring);
        Count(marker, _committee ?? (ring.Epoch == 1 ? next : null));
        (_committee, _hasGap) = (next, false);
        _commands.Clear();
    }

    internal bool Report(TextWriter output)
    {
        if (_committee?.Ring is { } ring)
        {
            output.WriteLine(
                $"group {group}: HotStuff, key epoch {ring.Epoch}, last index {_lastIndex}; block certificates: "
                + $"{_verified} valid, {_invalid} invalid, {_skipped} not checked because earlier entries are absent");
            foreach (MemberKey member in ring.Members)
            {
                output.WriteLine($"  member {member.Replica}: {member.Key}");
            }
        }

        if (_invalid > 0)
        {
            output.WriteLine(
                $"corrupt: the block ending at index {_firstInvalid} is not what a quorum signed; replace the replica");
        }

        return _invalid == 0;
    }

    /// <summary>Validating keys is slow, so it is done once for each epoch.</summary>
    private KeyRing? RingOf(in BlockMarker marker) =>
        !LedgerState.TryReadRoster(marker.State, out ulong epoch, out ReadOnlySpan<byte> roster) ? null
        : _committee?.Ring.Epoch == epoch ? _committee.Ring
        : KeyRing.TryRead(Ed25519Scheme.Instance, new(cluster, group, epoch), roster, out KeyRing? ring) ? ring
        : null;

    private void Count(in BlockMarker marker, Committee? committee)
    {
        if (_hasGap || committee is null)
        {
            _skipped++;
        }
        else if (IsCertified(marker, committee))
        {
            _verified++;
        }
        else if (_invalid++ == 0)
        {
            _firstInvalid = _lastIndex;
        }
    }

    private bool IsCertified(in BlockMarker marker, Committee committee)
    {
        ReadOnlySpan<byte> proof = marker.Proof;
        bool isValid = marker.TryRebuild(_commands.Written, _block) && _proof.TryRead(ref proof, committee);
        var block = new Block(_block.Written);
        isValid = isValid && block.IsWellFormed(committee.Count) && block.BodiesMatchHead()
            && block.ComputeId() == _proof.Statement.ParentId;
        for (int member = 0; isValid && member < committee.Count; member++)
        {
            isValid = !_proof.Contains(member) || committee.Verify(member, _proof.Domain, _proof.SignedBy(member));
        }

        return isValid;
    }
}
