using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Checkpoints;

/// <summary>The content of a proof file: a leaf, its path to a checkpoint's root, and the signatures.</summary>
/// <param name="Threshold">The threshold key and its signature, or empty.</param>
internal sealed record InclusionProof(
    ulong Index, byte[] Leaf, List<PathStep> Path, CheckpointCertificate Certificate, byte[] Threshold)
{
    internal const int ThresholdBytes = VerifyingKey.Bytes + Signature.Bytes;

    private const int StepsMax = 64;

    internal static ReadOnlySpan<byte> Magic => "CoreEngine proof1\n"u8;

    internal static ReadOnlySpan<byte> OutcomeMagic => "CoreEngine proof2\n"u8;

    internal static ReadOnlySpan<byte> PrivateMagic => "CoreEngine proof3\n"u8;

    internal SignedOutcome? Outcome { get; init; }

    /// <summary>The leaf has no other command and no path. The outcome's signatures cover it instead.</summary>
    internal bool IsPrivate { get; private init; }

    internal bool LeadsToRoot => HistoryTree.Fold(Digest.Of(Leaf), Path) == Certificate.Checkpoint.History;

    internal static InclusionProof? Read(ReadOnlySpan<byte> source)
    {
        var reader = new FieldReader(source);
        ReadOnlySpan<byte> magic = reader.Fixed(Magic.Length);
        bool isPrivate = magic.SequenceEqual(PrivateMagic);
        bool hasOutcome = isPrivate || magic.SequenceEqual(OutcomeMagic);
        bool hasMagic = hasOutcome || magic.SequenceEqual(Magic);
        ulong index = reader.Number(long.MaxValue);
        byte[] leaf = reader.Bytes(HistoryLeaf.BytesMax).ToArray();
        List<PathStep> path = [];
        for (ulong left = reader.Number(isPrivate ? 0UL : StepsMax); left > 0; left--)
        {
            path.Add(new PathStep(reader.Flag(), reader.Digest()));
        }

        var proof = new InclusionProof(
            index, leaf, path, CheckpointCertificate.Read(ref reader), reader.Bytes(ThresholdBytes).ToArray())
        {
            Outcome = hasOutcome ? SignedOutcome.Read(ref reader) : null,
            IsPrivate = isPrivate,
        };
        return hasMagic && reader.IsComplete && proof.Threshold.Length is 0 or ThresholdBytes ? proof : null;
    }

    internal InclusionProof ToPrivate() =>
        this with { Leaf = HistoryLeaf.Isolate(Leaf, Index), Path = [], Threshold = [], IsPrivate = true };

    internal byte[] ToBytes()
    {
        var target = new ByteBuffer();
        target.Raw(Outcome is null ? Magic : IsPrivate ? PrivateMagic : OutcomeMagic);
        target.Varint(Index);
        target.Bytes(Leaf);
        target.Varint((ulong)Path.Count);
        foreach (PathStep step in Path)
        {
            target.Varint(step.IsLeft ? 1UL : 0);
            step.Sibling.Write(target.Take(Digest.Bytes));
        }

        target.Raw(Certificate.ToBytes());
        target.Bytes(Threshold);
        Outcome?.Write(target);
        return target.Written.ToArray();
    }
}
