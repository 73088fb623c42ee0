using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Histories;

namespace CoreEngine.Cli.Documents;

/// <summary>The server's document. It opens in the background, without delaying the server's group.</summary>
/// <remarks>For its first opening in the cluster a replica needs a majority; from then on it opens alone.</remarks>
internal sealed class ServedDocument : IAsyncDisposable
{
    /// <summary>The document's ID, which must differ from that of the server's group.</summary>
    private const uint Number = 2;

    private const string Name = "kv-document";

    private readonly Engine _engine;
    private readonly CancellationTokenSource _end = new();
    private string _problem =
        "NODOCUMENT the document is being opened, the first time with a majority of the replicas: try again";

    private Document? _document;

    private ServedDocument(Engine engine) => _engine = engine;

    /// <summary>Ends when the document is open, or cannot be opened.</summary>
    internal Task Opening { get; private set; } = Task.CompletedTask;

    /// <summary>Null before it is open.</summary>
    internal Document? Document => Volatile.Read(ref _document);

    /// <summary>The error reply while the document is unavailable.</summary>
    internal string Problem => Volatile.Read(ref _problem);

    /// <summary>Why no further attempt is made to open it, or null.</summary>
    internal string? Failure => Opening.IsCompleted && Document is null ? Problem : null;

    internal IHistory History
    {
        get
        {
            DocumentOpening? opening = Array.Find(_engine.Host.Documents.All, static it => it.Identity.Id == Number);
            return new DocumentHistory(Number, Name, opening?.Started, opening) { Declaration = Name };
        }
    }

    /// <summary>Begins to open it.</summary>
    /// <param name="engine">Disposed after this.</param>
    /// <param name="log">Receives a message if opening fails.</param>
    /// <param name="copies">See <see cref="DocumentOptions.Copies"/>.</param>
    internal static ServedDocument Begin(Engine engine, Action<string> log, int? copies = null)
    {
        var served = new ServedDocument(engine);
        served.Opening = served.OpenAsync(new() { Number = Number, Copies = copies }, log);
        return served;
    }

    public async ValueTask DisposeAsync()
    {
        await _end.CancelAsync();
        await Opening;
        _end.Dispose();
    }

    private async Task OpenAsync(DocumentOptions options, Action<string> log)
    {
        bool isRetryable = true;
        while (isRetryable && Document is null)
        {
            try
            {
                Volatile.Write(ref _document, await _engine.OpenDocumentAsync(Name, options, _end.Token));
            }
            catch (EngineOpenException error)
            {
                // Missing replicas may start and a full disk may be cleared at any time.
                isRetryable = error.InnerException is TimeoutException;
                string problem = $"NODOCUMENT the document {(isRetryable ? "is being" : "cannot be")} opened: "
                    + error.Message;
                if (Interlocked.Exchange(ref _problem, problem) != problem)
                {
                    log(error.Message);
                }
            }
            catch (OperationCanceledException) when (_end.IsCancellationRequested)
            {
                return;
            }
        }
    }
}
