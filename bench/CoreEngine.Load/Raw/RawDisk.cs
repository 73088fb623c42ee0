using System;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Runtime.ExceptionServices;
using System.Threading;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Workload;

namespace CoreEngine.Load.Raw;

/// <summary>
/// The limit of the disk: durable 4 KiB overwrites, one file after the other write, or three files at once.
/// </summary>
internal sealed class RawDisk : IDisposable
{
    /// <summary>The layer of the queued rows: one file, several writes under way.</summary>
    internal const string QueueLayer = "disk-queue";

    private const long FileBytes = 64L * 1024 * 1024;

    private readonly DurableFile[] _files;
    private readonly string _directory;
    private readonly string _layer;
    private readonly string _durability;

    /// <summary>Makes and fills the files.</summary>
    internal RawDisk(string directory)
    {
        bool isMemory = Medium.Of(directory).IsMemory;
        _layer = isMemory ? "disk-memory" : "disk";
        _durability = isMemory ? MemoryRing.Durability : "local/power";
        _directory = directory;
        Directory.CreateDirectory(directory);
        _files = [.. Enumerable.Range(1, 3).Select(i => new DurableFile(PathOf(i), FileBytes))];
    }

    /// <summary>Writes for a while to the first <paramref name="fileCount"/> files, one thread each.</summary>
    internal Measurement Measure(int fileCount, double seconds, CancellationToken cancellationToken)
    {
        string remark = (fileCount == 1 ? "one file" : $"{fileCount} files at once")
            + (_files[0].IsDirect ? "" : ", buffered");
        return Measure(
            new RowKey(_layer, DurableFile.BlockBytes, fileCount),
            _files.AsSpan(0, fileCount),
            remark,
            seconds,
            cancellationToken);
    }

    /// <summary>Writes for a while to one file, so many writes under way, a thread each.</summary>
    internal Measurement MeasureQueue(
        int blockBytes, int writers, double seconds, CancellationToken cancellationToken)
    {
        DurableFile[] files = [.. Enumerable.Range(0, writers)
            .Select(writer => new DurableFile(PathOf(1), FileBytes, blockBytes, writer, writers))];
        try
        {
            var key = new RowKey(QueueLayer, blockBytes, writers);
            return Measure(key, files, "one file, a thread per write", seconds, cancellationToken);
        }
        finally
        {
            Array.ForEach(files, static file => file.Dispose());
        }
    }

    public void Dispose()
    {
        foreach (DurableFile file in _files)
        {
            file.Dispose();
        }

        Directory.Delete(_directory, recursive: true);
    }

    private string PathOf(int number) => Path.Combine(_directory, $"raw-{number}");

    private Measurement Measure(
        RowKey key,
        ReadOnlySpan<DurableFile> files,
        string remark,
        double seconds,
        CancellationToken cancellationToken)
    {
        var writers = new Writer[files.Length];
        for (int i = 0; i < files.Length; i++)
        {
            writers[i] = new Writer(files[i], cancellationToken);
        }

        Counters before = ProcessCounters.AtStart();
        foreach (Writer writer in writers)
        {
            writer.Start(seconds);
        }

        var latencies = new Latencies();
        double rate = 0;
        foreach (Writer writer in writers)
        {
            rate += writer.Join();
            latencies.Add(writer.Latencies);
        }

        Usage usage = ProcessCounters.AtEnd().Since(before);
        return Measurement.Of(key, rate, latencies, usage) with
        {
            WritesPerSecond = rate,
            Durability = _durability,
            Remark = remark,
        };
    }

    /// <summary>One thread that writes to one file.</summary>
    private sealed class Writer
    {
        private readonly DurableFile _file;
        private readonly CancellationToken _cancellationToken;
        private readonly Thread _thread;
        private ExceptionDispatchInfo? _failure;
        private double _seconds;
        private double _rate;

        internal Writer(DurableFile file, CancellationToken cancellationToken)
        {
            _file = file;
            _cancellationToken = cancellationToken;
            _thread = new Thread(Run) { IsBackground = true, Name = "raw-disk" };
        }

        internal Latencies Latencies { get; } = new();

        internal void Start(double seconds)
        {
            _seconds = seconds;
            _thread.Start();
        }

        /// <returns>Writes per second.</returns>
        internal double Join()
        {
            _thread.Join();
            _failure?.Throw();
            return _rate;
        }

        private void Run()
        {
            try
            {
                long started = Stopwatch.GetTimestamp();
                long at = started;
                double elapsed = 0;
                long count = 0;
                while (elapsed < _seconds)
                {
                    _cancellationToken.ThrowIfCancellationRequested();
                    _file.WriteNext();

                    // The next write begins where this one ended: a write into memory is as short as the look at the
                    // clock.
                    long now = Stopwatch.GetTimestamp();
                    Latencies.Record((long)Stopwatch.GetElapsedTime(at, now).TotalNanoseconds);
                    at = now;
                    count++;
                    elapsed = Stopwatch.GetElapsedTime(started, now).TotalSeconds;
                }

                _rate = count / elapsed;
            }
            catch (Exception error) when (error is IOException or OperationCanceledException)
            {
                _failure = ExceptionDispatchInfo.Capture(error);
            }
        }
    }
}
