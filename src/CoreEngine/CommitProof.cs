using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Linq;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Protocol.Wire;
using CoreEngine.Typed;

namespace CoreEngine;

/// <summary>Proves offline that a command was committed and, unless it is from
/// <see cref="Group.GetLogExcerptAsync"/>, its outcome. Immutable.</summary>
public sealed class CommitProof
{
    private const string NoOutcome =
        "The proof has no outcome, so the command may have been rejected. Get one from Group.GetProofAsync. To check "
        + "only that the command is in the log, use TryVerifyInclusion, or verify-certificate --inclusion-only.";

    internal CommitProof(InclusionProof content) => Content = content;

    /// <summary>Whether the proof has the command's outcome. Not verified.</summary>
    public bool CoversOutcome => Content.Outcome is not null;

    internal InclusionProof Content { get; }

    /// <summary>Reads the output of <see cref="ToBytes"/> without verifying it.</summary>
    /// <exception cref="InvalidDataException">The bytes are not a whole proof.</exception>
    public static CommitProof Parse(ReadOnlySpan<byte> bytes) =>
        new(InclusionProof.Read(bytes) ?? throw new InvalidDataException(
            bytes.StartsWith(InclusionProof.Magic) || bytes.StartsWith(InclusionProof.OutcomeMagic)
            || bytes.StartsWith(InclusionProof.PrivateMagic)
                ? "The commit proof is truncated or corrupt. Copy it again, as binary data."
                : "The data is not a commit proof of a known version. Export one with CommitProof.ToBytes."));

    /// <summary>Returns the proof in the format that <c>coreengine verify-certificate</c> reads.</summary>
    public byte[] ToBytes() => Content.ToBytes();

    /// <summary>Verifies that the command was committed and took effect. It needs no engine, network or clock.
    /// </summary>
    /// <remarks>It fails if the proof has no outcome, or shows a refusal, a rejection or a repeat.</remarks>
    /// <param name="keys">The keys of the initial members, or of a later membership that the proof descends from.
    /// </param>
    /// <param name="cluster">The expected <see cref="Engine.Cluster"/>, since keys can serve several.</param>
    /// <param name="group">The expected <see cref="Group.Number"/>.</param>
    /// <param name="commit">What was proven, with the command.</param>
    /// <param name="error">Why the proof is invalid.</param>
    public bool TryVerify(
        TrustedKeys keys,
        ClusterId cluster,
        uint group,
        [NotNullWhen(true)] out VerifiedCommit? commit,
        [NotNullWhen(false)] out string? error) =>
        TryVerify(keys, out commit, out error) && IsFrom(cluster, group, ref commit, out error);

    /// <summary>Verifies only that the command is in the log. It accepts a proof without an outcome, whose command may
    /// have been rejected.</summary>
    /// <param name="keys">The keys of the initial members, or of a later membership that the proof descends from.
    /// </param>
    /// <param name="cluster">The expected <see cref="Engine.Cluster"/>, since keys can serve several.</param>
    /// <param name="group">The expected <see cref="Group.Number"/>.</param>
    /// <param name="commit">What was proven, with the command.</param>
    /// <param name="error">Why the proof is invalid.</param>
    public bool TryVerifyInclusion(
        TrustedKeys keys,
        ClusterId cluster,
        uint group,
        [NotNullWhen(true)] out VerifiedCommit? commit,
        [NotNullWhen(false)] out string? error) =>
        TryVerifyInclusion(keys, out commit, out error) && IsFrom(cluster, group, ref commit, out error);

    /// <summary>Verifies a replica's answer: that this command was applied and gave this reply.</summary>
    /// <param name="keys">As for <c>TryVerify</c>.</param>
    /// <param name="cluster">The expected <see cref="Engine.Cluster"/>, since keys can serve several.</param>
    /// <param name="group">The expected <see cref="Group.Number"/>.</param>
    /// <param name="command">What the client sent. Make it unique, or an older proof can stand for it.</param>
    /// <param name="reply">What the replica answered.</param>
    /// <param name="commit">What was proven.</param>
    /// <param name="error">Why the answer cannot be trusted.</param>
    public bool TryVerifyReply(
        TrustedKeys keys,
        ClusterId cluster,
        uint group,
        ReadOnlySpan<byte> command,
        ReadOnlySpan<byte> reply,
        [NotNullWhen(true)] out VerifiedCommit? commit,
        [NotNullWhen(false)] out string? error)
    {
        if (TryVerifyOutcome(keys, cluster, group, command, out commit, out error))
        {
            VerifiedOutcome outcome = commit.Outcome!;
            error = outcome.Status != CommandStatus.Applied ? $"The command has no reply. Its outcome is {outcome}."
                : !outcome.Reply.Span.SequenceEqual(reply) ? "A quorum signed another reply."
                : null;
            commit = error is null ? commit : null;
        }

        return commit is not null;
    }

    /// <summary>Does what <see cref="TryVerifyReply"/> does, for a typed state machine.</summary>
    /// <param name="keys">As for <c>TryVerify</c>.</param>
    /// <param name="cluster">The expected <see cref="Engine.Cluster"/>, since keys can serve several.</param>
    /// <param name="group">The expected <see cref="Group.Number"/>.</param>
    /// <param name="command">What the client sent.</param>
    /// <param name="commands">The machine's command serializer, such as <c>Methods.Deposit.Arguments</c>.</param>
    /// <param name="reply">What the replica answered.</param>
    /// <param name="replies">The machine's reply serializer.</param>
    /// <param name="commit">What was proven.</param>
    /// <param name="error">Why the answer cannot be trusted.</param>
    public bool TryVerifyTypedReply<TCommand, TReply>(
        TrustedKeys keys,
        ClusterId cluster,
        uint group,
        TCommand command,
        ISerializer<TCommand> commands,
        TReply reply,
        ISerializer<TReply> replies,
        [NotNullWhen(true)] out VerifiedCommit? commit,
        [NotNullWhen(false)] out string? error)
    {
        ArgumentNullException.ThrowIfNull(commands);
        ArgumentNullException.ThrowIfNull(replies);

        // The application's serializer reads the proof's command only once the group is known to have applied it.
        if (!TryVerifyOutcome(keys, cluster, group, ReadCommand(out _), out commit, out error))
        {
            return false;
        }

        VerifiedOutcome outcome = commit.Outcome!;
        if (outcome.Status != CommandStatus.Applied)
        {
            error = $"The command has no reply. Its outcome is {outcome}.";
        }
        else if (!ProvenValues.IsCommand(commit.Command.Span, command, commands))
        {
            error = "The proof is for another command.";
        }
        else if (!ProvenValues.IsReply(outcome.Reply.Span, reply, replies))
        {
            error = "A quorum signed another reply.";
        }
        else
        {
            return true;
        }

        commit = null;
        return false;
    }

    /// <summary>Verifies that the proof covers this command and its outcome, <b>which may be a refusal or a
    /// rejection</b>. Read it from <see cref="VerifiedCommit.Outcome"/>.</summary>
    /// <param name="keys">As for <c>TryVerify</c>.</param>
    /// <param name="cluster">The expected <see cref="Engine.Cluster"/>, since keys can serve several.</param>
    /// <param name="group">The expected <see cref="Group.Number"/>.</param>
    /// <param name="command">What the client sent.</param>
    /// <param name="commit">What was proven.</param>
    /// <param name="error">Why the proof is invalid.</param>
    public bool TryVerifyOutcome(
        TrustedKeys keys,
        ClusterId cluster,
        uint group,
        ReadOnlySpan<byte> command,
        [NotNullWhen(true)] out VerifiedCommit? commit,
        [NotNullWhen(false)] out string? error)
    {
        if (TryVerifySignatures(keys, out commit, out error) && IsFrom(cluster, group, ref commit, out error))
        {
            error = commit.Outcome is null ? NoOutcome
                : !commit.Command.Span.SequenceEqual(command) ? "The proof is for another command."
                : null;
            commit = error is null ? commit : null;
        }

        return commit is not null;
    }

    /// <summary>For a caller that shows or checks the cluster and the group itself.</summary>
    internal bool TryVerify(
        TrustedKeys keys, [NotNullWhen(true)] out VerifiedCommit? commit, [NotNullWhen(false)] out string? error)
    {
        if (TryVerifyInclusion(keys, out commit, out error) && commit.Outcome is null)
        {
            (commit, error) = (null, NoOutcome);
        }

        return commit is not null;
    }

    /// <inheritdoc cref="TryVerify(TrustedKeys, out VerifiedCommit, out string)"/>
    internal bool TryVerifyInclusion(
        TrustedKeys keys, [NotNullWhen(true)] out VerifiedCommit? commit, [NotNullWhen(false)] out string? error)
    {
        if (TryVerifySignatures(keys, out commit, out error) && commit.Outcome is { TookEffect: false } outcome)
        {
            error = $"The command at index {commit.Index} did not take effect there. Its outcome is {outcome}.";
            commit = null;
        }

        return commit is not null;
    }

    private static bool IsFrom(
        ClusterId cluster,
        uint group,
        [NotNullWhen(true)] ref VerifiedCommit? commit,
        [NotNullWhen(false)] out string? error)
    {
        error = commit!.Cluster != cluster ? $"The proof is from cluster {commit.Cluster}, not {cluster}."
            : commit.Group != group ? $"The proof is from group {commit.Group}, not {group}."
            : null;
        commit = error is null ? commit : null;
        return commit is not null;
    }

    private bool TryVerifySignatures(
        TrustedKeys keys, [NotNullWhen(true)] out VerifiedCommit? commit, [NotNullWhen(false)] out string? error)
    {
        ArgumentNullException.ThrowIfNull(keys);
        commit = null;
        CheckpointCertificate certificate = Content.Certificate;
        if (certificate.Verify(keys.CreateRing(default), out string? reason) is not { } ring)
        {
            error = reason!;
            return false;
        }

        bool isCovered = Content.IsPrivate ? CoversOutcome : Content.LeadsToRoot;
        if (!isCovered || ReadCommand(out ulong term) is not { } command)
        {
            error = $"The signed checkpoint does not contain this command at index {Content.Index}.";
            return false;
        }

        ThresholdSignature? threshold = ReadThreshold(keys);
        if (threshold is not null
            && keys.Scheme.Import(threshold.Key)?.Verify(threshold.Message.Span, threshold.Signature.Span) != true)
        {
            error = "The checkpoint's threshold signature is invalid.";
            return false;
        }

        VerifiedOutcome? outcome = ReadOutcome(ring);
        if (CoversOutcome && outcome is null)
        {
            error = "The outcome lacks valid signatures from a quorum.";
            return false;
        }

        error = null;
        commit = new VerifiedCommit(certificate, ring)
        {
            Index = Content.Index,
            Term = term,
            Command = command,
            StatedThreshold = threshold,
            Outcome = outcome,
        };
        return true;
    }

    private VerifiedOutcome? ReadOutcome(KeyRing ring) =>
        Content.Outcome is var (outcome, votes)
        && ring.VerifyAll(
            votes.Signers,
            Content.Certificate.Checkpoint.QuorumOf(ring),
            SignatureDomain.Outcome,
            SignedOutcome.Statement(Content.Index, outcome, Content.IsPrivate ? Digest.Of(Content.Leaf) : null),
            votes.Signatures)
            ? VerifiedOutcome.Read(outcome)
            : null;

    private ThresholdSignature? ReadThreshold(TrustedKeys keys)
    {
        if (Content.Threshold.Length == 0)
        {
            return null;
        }

        var key = VerifyingKey.Read(Content.Threshold);
        return new ThresholdSignature
        {
            Key = key,
            IsKeyTrusted = keys.ThresholdKeys.Contains(key),
            Message = Content.Certificate.ThresholdMessage(),
            Signature = Content.Threshold.AsMemory(VerifyingKey.Bytes),
        };
    }

    private byte[]? ReadCommand(out ulong term)
    {
        if (!HistoryLeaf.TryFindCommand(Content.Leaf, Content.Index, out term, out LeafItem kind, out var payload))
        {
            return null;
        }

        if (kind == LeafItem.Command)
        {
            return payload.ToArray();
        }

        byte[]? command = PackedHead.TryRead(payload, out PackedHead head) ? new byte[head.Length] : null;
        return command is not null && Lz4Block.TryRestore(payload[PackedHead.Bytes..], command) ? command : null;
    }
}

/// <summary>What a valid <see cref="CommitProof"/> establishes.</summary>
public sealed class VerifiedCommit
{
    private readonly CheckpointCertificate _certificate;

    internal VerifiedCommit(CheckpointCertificate certificate, KeyRing ring)
    {
        _certificate = certificate;
        Members = [.. ring.Members];
        Signers = [.. Members.Where((_, i) => ((certificate.Votes.Signers >> i) & 1) != 0).Select(key => key.Replica)];
    }

    /// <summary>The cluster that committed the command.</summary>
    public ClusterId Cluster => _certificate.Chain.Scope.Cluster;

    /// <summary>The group ID.</summary>
    public uint Group => (uint)_certificate.Chain.Scope.Group;

    /// <summary>True for HotStuff. A Raft proof detects rewriting, but assumes that no leader lied.</summary>
    public bool IsByzantine => _certificate.Checkpoint.IsByzantine;

    /// <summary>The command's log index.</summary>
    public ulong Index { get; internal init; }

    /// <summary>The command's <see cref="LineCoordinate.LeaderEpoch"/>.</summary>
    public ulong Term { get; internal init; }

    /// <summary>The command, as it was proposed.</summary>
    public ReadOnlyMemory<byte> Command { get; internal init; }

    /// <summary>Null only if <c>TryVerifyInclusion</c> has accepted a proof without an outcome.
    /// </summary>
    public VerifiedOutcome? Outcome { get; internal init; }

    /// <summary>The last index that the checkpoint covers. Only in a log excerpt is it always at least
    /// <see cref="Index"/>.</summary>
    public ulong CheckpointIndex => _certificate.Checkpoint.Index;

    /// <summary>The Merkle root of the log up to <see cref="CheckpointIndex"/>.</summary>
    public Digest CheckpointRoot => _certificate.Checkpoint.History;

    /// <summary>The membership at the checkpoint. Trust these keys from now on to exclude retired ones.</summary>
    public IReadOnlyList<MemberKey> Members { get; }

    /// <summary>The IDs of the members that signed the checkpoint.</summary>
    public IReadOnlyList<uint> Signers { get; }

    /// <summary>A log excerpt's FROST signature. It is null if too few members with shares were available, or if its
    /// key is not in <see cref="TrustedKeys.ThresholdKeys"/>.</summary>
    public ThresholdSignature? Threshold => StatedThreshold is { IsKeyTrusted: true } trusted ? trusted : null;

    /// <summary>Its key comes from the proof, so anyone could have made it.</summary>
    internal ThresholdSignature? StatedThreshold { get; init; }
}

/// <summary>A checkpoint's FROST signature, which any Ed25519 verifier accepts.</summary>
public sealed class ThresholdSignature
{
    internal ThresholdSignature()
    {
    }

    /// <summary>The group's public key.</summary>
    public VerifyingKey Key { get; internal init; }

    /// <summary>Whether the key is in <see cref="TrustedKeys.ThresholdKeys"/>. It always is in a
    /// <see cref="VerifiedCommit.Threshold"/>.</summary>
    public bool IsKeyTrusted { get; internal init; }

    /// <summary>The signed bytes: the cluster, the group and the checkpoint.</summary>
    public ReadOnlyMemory<byte> Message { get; internal init; }

    /// <summary>The 64-byte signature.</summary>
    public ReadOnlyMemory<byte> Signature { get; internal init; }
}
