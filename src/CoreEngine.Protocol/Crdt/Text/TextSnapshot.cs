using System;
using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Text;
using System.Text.Unicode;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;
using K4os.Compression.LZ4;

namespace CoreEngine.Protocol.Crdt.Text;

/// <summary>Encodes a whole text as its runs in document order, so that loading needs no merging.</summary>
/// <remarks>The format is in docs/internals/text.md.</remarks>
internal static class TextSnapshot
{
    private const byte Tag = 2;

    /// <summary>A body that compresses better is padded, which bounds the memory that a small input can claim.
    /// </summary>
    private const int CompressionMax = 16;
    private const int BodyBytesMax = 1 << 30;

    internal static byte[] Write(TextSequence text)
    {
        var named = new EditorTable();
        var runs = new ByteBuffer();
        int count = RunCodec.Write(text, named, runs);
        foreach (int editor in text.CollectedBelow.Keys)
        {
            _ = named.Add(text.Editors[editor]);
        }

        var body = new ByteBuffer(runs.Length + text.Tree.Units + 64);
        body.Varint((ulong)named.Count);
        for (int i = 1; i <= named.Count; i++)
        {
            body.Varint(named[i]);
            body.Varint((ulong)text.CollectedBelow.GetValueOrDefault(text.Editors.Find(named[i])));
        }

        body.Bytes(Encoding.UTF8.GetBytes(text.ToString()));
        body.Varint((ulong)count);
        body.Raw(runs.Written);
        return Compress(body.Written);
    }

    /// <returns>Null if the bytes are invalid.</returns>
    internal static TextSequence? Read(ReadOnlySpan<byte> bytes, EditorTable editors)
    {
        int end = bytes.Length - sizeof(uint);
        if (end < 0 || BinaryPrimitives.ReadUInt32LittleEndian(bytes[end..]) != Crc32C.Compute(bytes[..end]))
        {
            return null;
        }

        var reader = new ByteReader(bytes[..end]);
        if (!reader.TryByte(out byte tag) || tag != Tag || !reader.TryVarint(out ulong length)
            || length > ulong.Min(BodyBytesMax, (ulong)bytes.Length * CompressionMax)
            || !reader.TryBytes(int.MaxValue, out ReadOnlySpan<byte> block))
        {
            return null;
        }

        // Pooled, because buffers of this size would otherwise cause full collections.
        byte[] buffer = ArrayPool<byte>.Shared.Rent((int)length);
        Span<byte> body = buffer.AsSpan(0, (int)length);
        TextSequence? text = LZ4Codec.Decode(block, body) == body.Length ? ReadBody(body, editors) : null;
        ArrayPool<byte>.Shared.Return(buffer);
        return text;
    }

    /// <summary>The size before compression, from a snapshot's first bytes.</summary>
    internal static long BodyBytesOf(ReadOnlySpan<byte> start) =>
        start is [Tag, ..] && new ByteReader(start[1..]).TryVarint(out ulong length) && length <= BodyBytesMax
            ? (long)length
            : 0;

    /// <summary>Reads what is inside the compressed block.</summary>
    internal static TextSequence? ReadBody(ReadOnlySpan<byte> body, EditorTable editors)
    {
        var reader = new ByteReader(body);
        if (!reader.TryCount(CharId.EditorsMax / 2, 2, out int count))
        {
            return null;
        }

        var named = new List<(int Index, long CollectedBelow)>(count);
        while (named.Count < count && reader.TryVarint(out ulong editor) && reader.TryVarint(out ulong below)
            && below <= CharId.CounterMax)
        {
            named.Add((editors.Add(editor), (long)below));
        }

        if (named.Count < count || !reader.TryBytes(BodyBytesMax, out ReadOnlySpan<byte> utf8) || !Utf8.IsValid(utf8)
            || !reader.TryCount(int.MaxValue, 2, out count))
        {
            return null;
        }

        char[] buffer = ArrayPool<char>.Shared.Rent(utf8.Length);
        ReadOnlySpan<char> content = buffer.AsSpan(0, Encoding.UTF8.GetChars(utf8, buffer));
        var text = new TextSequence(editors, new RunTree(content.Length));
        named.ForEach(editor => text.CollectedBelow[editor.Index] = editor.CollectedBelow);
        var runs = new RunCodec(text.Tree, named.ConvertAll(static editor => editor.Index));
        bool isValid = runs.TryRead(ref reader, count, content) && reader.IsAtEnd;
        ArrayPool<char>.Shared.Return(buffer);
        return isValid ? text : null;
    }

    private static byte[] Compress(ReadOnlySpan<byte> body)
    {
        byte[] block = new byte[LZ4Codec.MaximumOutputSize(body.Length)];
        int length = LZ4Codec.Encode(body, block, LZ4Level.L06_HC);
        var target = new ByteBuffer(length + 32);
        target.Byte(Tag);
        target.Varint((ulong)body.Length);
        target.Bytes(block.AsSpan(0, length));
        target.Take(int.Max(0, (body.Length / CompressionMax) - target.Length)).Clear();
        uint checksum = Crc32C.Compute(target.Written);
        BinaryPrimitives.WriteUInt32LittleEndian(target.Take(sizeof(uint)), checksum);
        return target.Written.ToArray();
    }
}
