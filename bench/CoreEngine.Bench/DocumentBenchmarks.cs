using System;
using System.Text;
using BenchmarkDotNet.Attributes;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Bench;

/// <summary>The kernel of documents: a set of 10,000 strings.</summary>
public class DocumentBenchmarks
{
    private const int Elements = 10_000;

    /// <summary>Numbers from here on take five bytes for long: a delta can be numbered on in place.</summary>
    private const ulong FirstSequence = 1UL << 28;

    /// <summary>Few, so that the log of events is full and goes round: a steady state.</summary>
    private const long EventBytes = 1 << 20;

    private static readonly byte[] Set = [1, (byte)ObjectKind.Set, 1, (byte)'s'];

    private readonly ByteBuffer _command = new();
    private readonly ByteBuffer _results = new();
    private readonly DocumentState _writer = new(EventBytes);
    private readonly DocumentState _reader = new(EventBytes);
    private byte[] _delta = [];
    private ulong _sequence;
    private int _numberAt;
    private int _removedAt;

    [GlobalSetup]
    public void Fill()
    {
        FillSets();
        PrepareDelta();
        Write(_writer, "local");
    }

    /// <summary>Takes in one addition from another replica, as its bytes arrive.</summary>
    [Benchmark]
    public int ReceiveAdd()
    {
        _ = Varint.Write(_delta.AsSpan(_removedAt), new Dot(1, _sequence++).Value);
        _ = Varint.Write(_delta.AsSpan(_numberAt), _sequence);
        return _reader.Apply(_delta).Events;
    }

    /// <summary>Adds an element here, with the event for others.</summary>
    [Benchmark]
    public int AddLocally()
    {
        _results.Clear();
        _ = _writer.Execute(_command.Written, 0, _results);
        return _results.Length;
    }

    private void FillSets()
    {
        _writer.Vector[1] = FirstSequence;
        _writer.Begin(1, 1);
        for (int i = 0; i < Elements; i++)
        {
            Write(_writer, $"element {i}");
        }

        _reader.Vector[1] = FirstSequence;
        Pull(_writer, _reader);
    }

    /// <summary>A delta that replaces one element, and the places of its two numbers.</summary>
    private void PrepareDelta()
    {
        Write(_writer, "new");
        Pull(_writer, _reader);
        Write(_writer, "new");
        _sequence = _writer.Vector[1];
        var delta = new ByteBuffer();
        _ = _writer.WriteInterval(1, _sequence, 1, delta);
        _delta = delta.Written.ToArray();
        _numberAt = Find(_sequence);
        _sequence--;
        _removedAt = Find(new Dot(1, _sequence).Value);
    }

    private int Find(ulong number)
    {
        Span<byte> bytes = stackalloc byte[Varint.BytesMax];
        return _delta.AsSpan().IndexOf(bytes[..Varint.Write(bytes, number)]);
    }

    private void Write(DocumentState state, string element)
    {
        _command.Clear();
        _results.Clear();
        Operation.Write(_command, OperationCode.Add, Set, Encoding.UTF8.GetBytes(element), default);
        _ = state.Execute(_command.Written, 0, _results);
    }

    private static void Pull(DocumentState from, DocumentState to)
    {
        var delta = new ByteBuffer();
        while (from.WriteInterval(1, to.Vector[1] + 1, 64 * 1024, delta) > 0)
        {
            _ = to.Apply(delta.Written);
            delta.Clear();
        }
    }
}
