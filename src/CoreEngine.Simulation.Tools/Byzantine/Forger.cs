using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Linq;
using System.Numerics;
using CoreEngine.HotStuff;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Simulation.Byzantine;

/// <summary>Builds messages that a replica's engine would not send, signed with that replica's real key.</summary>
internal sealed class Forger(ByzantineReplica replica)
{
    private KeyRing Ring => replica.Driver.Consensus.Ring;

    /// <summary>Encodes little-endian words.</summary>
    internal static byte[] Words(params ReadOnlySpan<ulong> words)
    {
        byte[] bytes = new byte[words.Length * sizeof(ulong)];
        for (int i = 0; i < words.Length; i++)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(i * sizeof(ulong)), words[i]);
        }

        return bytes;
    }

    /// <summary>The signed fields of a proposal, vote or timeout; null for other or malformed frames.</summary>
    internal static Statement? StatementOf(Frame frame)
    {
        int offset = StatementOffset(frame);
        ReadOnlySpan<byte> rest = offset >= 0 && offset <= frame.Body.Length ? frame.Body.AsSpan(offset) : [];
        return SignedStatement.TryRead(ref rest, out SignedStatement signed) ? signed.Statement : null;
    }

    /// <summary>The block of a well-formed proposal. Empty for other frames and for a repeated certification.</summary>
    internal static byte[] BlockOf(Frame frame) =>
        frame.Type == MessageType.HotStuffProposal
            ? frame.Body[(StatementOffset(frame) + SignedStatement.Bytes)..]
            : [];

    /// <summary>Each batch of a block, as its header followed by its body.</summary>
    internal static List<byte[]> BatchesOf(byte[] encoded)
    {
        List<byte[]> batches = [];
        var block = new Block(encoded);
        for (int i = 0, offset = block.HeadBytes; i < block.BatchCount; offset += block[i++].Length)
        {
            batches.Add([.. block[i].Encoded, .. encoded.AsSpan(offset, block[i].Length)]);
        }

        return batches;
    }

    /// <summary>The body of a batch with one command, which need not be valid.</summary>
    internal static byte[] BatchBody(EntryIdentity identity, byte[] command, EntryFlags flags = EntryFlags.None)
    {
        byte[] payload = [.. new byte[identity.Bytes], .. command];
        identity.Write(payload);
        var body = new ByteBuffer();
        CommandBatch.WriteHeader(body, 0, 0, default);
        CommandBatch.WriteCommand(body, identity.Kind | flags, payload);
        return body.Written.ToArray();
    }

    /// <summary>A frame with the group's current epoch and settings, so that it passes the header checks.</summary>
    internal Frame Create(MessageType type, uint to, byte[] body, ulong sequence = 0) =>
        new(new((byte)type, 0, 1, replica.Id, to, Ring.Epoch, sequence, replica.Endpoint.Settings), body);

    /// <summary>Has the replica's core sign and order a batch without validating it.</summary>
    internal bool TrySubmit(byte[] body)
    {
        replica.Wake();
        return replica.Driver.Consensus.Core.TrySubmit(body, out _);
    }

    internal byte[] Sign(SignatureDomain domain, in Statement statement)
    {
        byte[] signed = new byte[SignedStatement.Bytes];
        statement.Write(signed);
        ISigner signer = replica.Keys.SignerFor(Ring) ?? SimulatedSignatures.Signer(replica.Id);
        Ring.Sign(signer, domain, signed.AsSpan(0, Statement.Bytes), signed.AsSpan(Statement.Bytes));
        return signed;
    }

    /// <summary>A batch that claims any origin.</summary>
    internal byte[] SignBatch(uint origin, ulong sequence, byte[] body)
    {
        var statement = Statement.ForBatch(sequence, Digest.Of(body));
        byte[] digest = new byte[Digest.Bytes];
        statement.BlockId.Write(digest);
        byte[] start = Words(unchecked((uint)Ring.IndexOf(origin)) | ((ulong)body.Length << 32), sequence);
        return [.. start, .. digest, .. Sign(SignatureDomain.Batch, statement).AsSpan(Statement.Bytes), .. body];
    }

    /// <summary>Replaces the signed fields of a proposal, vote or timeout.</summary>
    internal Frame WithStatement(Frame frame, in Statement statement, byte[]? block = null)
    {
        SignatureDomain domain = frame.Type switch
        {
            MessageType.HotStuffProposal => SignatureDomain.Proposal,
            MessageType.HotStuffVote => SignatureDomain.Vote,
            _ => SignatureDomain.Timeout,
        };
        byte[] certificates = frame.Body[..StatementOffset(frame)];
        return frame with { Body = [.. certificates, .. Sign(domain, statement), .. block ?? BlockOf(frame)] };
    }

    /// <summary>Answers a read query with any height. Null for other or malformed frames.</summary>
    internal Frame? AnswerRead(Frame frame, ulong height)
    {
        ReadOnlySpan<byte> body = frame.Body;
        if (frame.Type != MessageType.HotStuffReadQuery || !Statement.TryRead(ref body, out Statement query))
        {
            return null;
        }

        byte[] answer = Sign(SignatureDomain.Read, query with { Height = height });
        return Create(MessageType.HotStuffReadAnswer, frame.Header.From, answer);
    }

    /// <summary>Proposes another block in the same view. Frames without a block are returned as they are.</summary>
    internal Frame WithBlock(Frame frame, Action<List<byte[]>> editBatches, long laterByNs = 0)
    {
        if (BlockOf(frame) is not { Length: > 0 } original)
        {
            return frame;
        }

        List<byte[]> batches = BatchesOf(original);
        editBatches(batches);
        byte[] block =
        [
            .. original.AsSpan(0, Block.HeaderBytes - sizeof(ulong)),
            .. Words((ulong)batches.Count),
            .. batches.SelectMany(static batch => batch[..BatchHeader.Bytes]),
            .. batches.SelectMany(static batch => batch[BatchHeader.Bytes..]),
        ];
        BinaryPrimitives.WriteInt64LittleEndian(block.AsSpan(16), new Block(block).TimestampNs + laterByNs);
        return WithStatement(frame, StatementOf(frame)!.Value with { BlockId = new Block(block).ComputeId() }, block);
    }

    private static int StatementOffset(Frame frame) => frame.Type switch
    {
        MessageType.HotStuffVote => 0,
        MessageType.HotStuffProposal or MessageType.HotStuffTimeout =>
            SkipCertificate(frame.Body, SkipCertificate(frame.Body, 0, Signature.Bytes), Signature.Bytes + View.Bytes),
        _ => -1,
    };

    private static int SkipCertificate(ReadOnlySpan<byte> body, int offset, int bytesPerSigner)
    {
        int end = offset + Certificate.HeaderBytes;
        ulong signers = end > body.Length ? 0 : BinaryPrimitives.ReadUInt64LittleEndian(body[(end - sizeof(ulong))..]);
        return end + (BitOperations.PopCount(signers) * bytesPerSigner);
    }
}
