using System;
using System.Collections.Generic;
using System.Text;
using BenchmarkDotNet.Attributes;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Bench;

/// <summary>The kernel of documents: a set of 10,000 strings, and a counter of sixteen actors.</summary>
public class DocumentBenchmarks
{
    private const int Elements = 10_000;

    /// <summary>Numbers from here on take five bytes for long: a delta can be numbered on in place.</summary>
    private const ulong FirstSequence = 1UL << 28;

    /// <summary>Few, so that the log of events is full and goes round: a steady state.</summary>
    private const long EventBytes = 1 << 20;

    private static readonly byte[] Set = [1, (byte)ObjectKind.Set, 1, (byte)'s'];
    private static readonly byte[] Counter = [1, (byte)ObjectKind.Counter, 1, (byte)'c'];

    private readonly ByteBuffer _command = new();
    private readonly ByteBuffer _results = new();
    private readonly List<ulong> _fresh = [];
    private readonly DocumentState _writer = new(EventBytes);
    private readonly DocumentState _reader = new(EventBytes);
    private readonly DocumentState _one = new();
    private readonly DocumentState _other = new();
    private readonly DotStore _counter = new();
    private readonly DotStore[] _counts = [new(), new()];
    private readonly CausalContext _nothing = new();
    private readonly CausalContext _all = new();
    private CausalContext _ours = new();
    private CausalContext _theirs = new();
    private byte[] _delta = [];
    private ulong _sequence;
    private int _numberAt;
    private int _removedAt;
    private int _turn;

    [GlobalSetup]
    public void Fill()
    {
        FillSets();
        PrepareDelta();
        for (int actor = 1; actor <= 16; actor++)
        {
            for (int i = 0; i < 2; i++)
            {
                byte[] element = [(byte)actor];
                int row = _counts[i].Objects.Open(Counter);
                _ = _counts[i].Add(new Dot(actor, (ulong)i + 1).Value, row, element, [(byte)(i + 5), 0, 0, 0]);
                _counts[i].Commit();
            }

            _all.Vector[actor] = 2;
            _nothing.Vector[actor] = 0;
        }

        Write(_writer, "local");
    }

    /// <summary>Joins a state with 100 other new elements to one with 100 new ones, and takes them out again.</summary>
    [Benchmark]
    public int JoinSets()
    {
        _one.Store.Join(_other.Store, _ours, _theirs);
        foreach (ulong dot in _fresh)
        {
            _ = _one.Store.Remove(dot);
        }

        _one.Store.Commit();
        return _one.Store.Count;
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

    /// <summary>Joins counters of sixteen actors that have all counted on.</summary>
    /// <remarks>Two states in turn, so that there is always something to do: every second one is older, and is taken
    /// for new.</remarks>
    [Benchmark]
    public int JoinCounters()
    {
        _turn ^= 1;
        _counter.Join(_counts[_turn], _nothing, _all);
        return _counter.Count;
    }

    /// <summary>The same when nobody has.</summary>
    [Benchmark]
    public int JoinEqualCounters()
    {
        _counts[0].Join(_counts[0], _all, _all);
        return _counts[0].Count;
    }

    private void FillSets()
    {
        _writer.Vector[1] = FirstSequence;
        _writer.Begin(1, 1);
        for (int i = 0; i < Elements; i++)
        {
            Write(_writer, $"element {i}");
        }

        foreach (DocumentState reader in new[] { _reader, _one, _other })
        {
            reader.Vector[1] = FirstSequence;
            Pull(_writer, reader);
        }

        _one.Begin(2, 2);
        _other.Begin(3, 3);
        for (int i = 0; i < Elements / 100; i++)
        {
            Write(_one, $"one {i}");
            Write(_other, $"other {i}");
            _fresh.Add(new Dot(3, _other.Vector[3]).Value);
        }

        (_ours, _theirs) = (new CausalContext(_one.Vector), new CausalContext(_other.Vector));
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
