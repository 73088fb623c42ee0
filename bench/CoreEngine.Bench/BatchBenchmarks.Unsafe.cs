using System;
using System.Diagnostics.CodeAnalysis;
using BenchmarkDotNet.Attributes;
using CoreEngine.IO.Log;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Bench;

/// <summary>One batch of the log: filled with records, finished for the disk, read back; and the index beside
/// it.</summary>
/// <remarks>Unsafe: a finished batch is read where it lies, as long as it says.</remarks>
[SuppressMessage("Design", "CA1001", Justification = "the runner calls Free when it has ended")]
public class BatchBenchmarks
{
    private const int Records = 1024;
    private const uint Salt = 7;

    private readonly BatchBuffer _buffer = new(LogFormat.BatchPagesMax);
    private readonly BatchAssembler _assembler = new();
    private readonly RunList _noRuns = new();
    private readonly byte[] _records;
    private byte[] _pages = [];
    private LogIndex _index = new();
    private LogIndex _filled = new();
    private ulong _at;

    public BatchBenchmarks()
    {
        int size = EntryCodec.RecordSize(EntryFlags.None, 16);
        _records = new byte[Records * size];
        for (int i = 0; i < Records; i++)
        {
            Span<byte> record = _records.AsSpan(i * size, size);
            EntryCodec.Write(record, 1, (ulong)i + 1, 1, 1, EntryFlags.None, default, new byte[16]);
        }
    }

    [GlobalSetup]
    public unsafe void Fill()
    {
        _index = new LogIndex();
        Assemble();
        _pages = new ReadOnlySpan<byte>((void*)_buffer.Address, _buffer.Pages * LogFormat.PageBytes).ToArray();
        _filled = new LogIndex();
        for (ulong i = 1; i <= 1_000_000; i++)
        {
            var header = new RecordHeader(16, RecordType.Entry, 0, 0, 1, 0, i, 1);
            _filled.Add(header, i / 100 * 4096, i * 64);
        }
    }

    [GlobalCleanup]
    public void Free() => _buffer.Dispose();

    /// <summary>Records copied into pages, stamped and sealed: what one write takes. Per record.</summary>
    [Benchmark(OperationsPerInvoke = Records)]
    public uint Assemble()
    {
        _buffer.Begin(LogFormat.FirstLsn, 0, 0, _noRuns);
        _buffer.AppendRun(_records, _index);
        _buffer.Finish(0, BatchFlags.None, 1, new SegmentGeneration(Salt));
        return _buffer.Checksum;
    }

    /// <summary>Pages judged, put together and walked: recovery's work. Per record.</summary>
    [Benchmark(OperationsPerInvoke = Records)]
    public int ReadBack()
    {
        _assembler.Begin(LogFormat.FirstLsn, new SegmentGeneration(Salt));
        for (int page = 0; !_assembler.IsComplete; page++)
        {
            _assembler.Add(_pages.AsSpan(page * LogFormat.PageBytes, LogFormat.PageBytes));
        }

        int count = 0;
        int offset = 0;
        while (_assembler.TryNext(ref offset, out _, out _, out _))
        {
            count++;
        }

        Invariant.Holds(count == Records);
        return count;
    }

    [Benchmark]
    public bool FindInIndex()
    {
        _at = (_at + 7919) % 1_000_000;
        return _filled.TryFind(1, _at + 1, out ulong _);
    }
}
