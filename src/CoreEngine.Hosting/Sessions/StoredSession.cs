using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.ExceptionServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace CoreEngine.Hosting.Sessions;

/// <summary>A session that throws if it cannot be loaded, and fails its response if it cannot be stored.</summary>
internal sealed class StoredSession : ISession
{
    /// <summary>The framework's session over the entry's copy. Its tasks complete at once.</summary>
    private readonly ISession _content;
    private readonly SessionEntry _entry;
    private readonly Action? _renew;

    /// <summary>Null once the middleware has returned, because the server reuses it for other requests.</summary>
    private HttpContext? _http;
    private bool _isLoaded;
    private ExceptionDispatchInfo? _loadFailure;

    /// <summary>The bytes for which the application's own commit threw. It then chooses the response.</summary>
    private byte[]? _reported;

    /// <summary>The commit that decides the response. Each later change is stored by its own call.</summary>
    private Task? _finalCommit;

    /// <param name="content">Holds the values.</param>
    /// <param name="entry">Loads and stores them.</param>
    /// <param name="http">The request, or null outside one.</param>
    /// <param name="renew">Keeps a session alive that the request does not use. Null for a new session.</param>
    internal StoredSession(ISession content, SessionEntry entry, HttpContext? http, Action? renew)
    {
        (_content, _entry, _http, _renew) = (content, entry, http, renew);
        if (http is { Response.HasStarted: true })
        {
            _finalCommit = Task.CompletedTask;
            return;
        }

        // Callbacks run in reverse order, so this one follows those of the endpoint, such as MVC's for TempData.
        http?.Response.OnStarting(() => StartResponseAsync(http.Response));
    }

    public bool IsAvailable => TryLoad();

    public string Id => Loaded.Id;

    public IEnumerable<string> Keys => Loaded.Keys;

    private ISession Loaded
    {
        get
        {
            if (!TryLoad())
            {
                _loadFailure!.Throw();
            }

            return _content;
        }
    }

    public bool TryGetValue(string key, [NotNullWhen(true)] out byte[]? value) => Loaded.TryGetValue(key, out value);

    public void Set(string key, byte[] value)
    {
        Loaded.Set(key, value);
        SaveIfLate();
    }

    public void Remove(string key)
    {
        Loaded.Remove(key);
        SaveIfLate();
    }

    public void Clear()
    {
        Loaded.Clear();
        SaveIfLate();
    }

    public async Task LoadAsync(CancellationToken cancellationToken = default)
    {
        if (!_isLoaded)
        {
            await _entry.LoadAsync(cancellationToken).ConfigureAwait(false);
            await _content.LoadAsync(cancellationToken).ConfigureAwait(false);
            _isLoaded = true;
        }
    }

    public async Task CommitAsync(CancellationToken cancellationToken = default)
    {
        // The middleware removes its feature, calls this, and only logs an exception. If the response has not started
        // by then, StartResponseAsync finds the same failure.
        if (_http is { } http && http.Features.Get<ISessionFeature>() is null)
        {
            _http = null;
            if (!_isLoaded)
            {
                _renew?.Invoke();
            }

            await (_finalCommit ??= SaveUnreportedAsync()).ConfigureAwait(false);
            return;
        }

        await _content.CommitAsync(CancellationToken.None).ConfigureAwait(false);
        byte[]? attempted = _entry.Unsaved;
        try
        {
            await _entry.SaveAsync(cancellationToken).ConfigureAwait(false);
        }
        catch
        {
            _reported = attempted;
            throw;
        }
    }

    private async Task StartResponseAsync(HttpResponse response)
    {
        Task commit = _finalCommit ??= SaveUnreportedAsync();
        await commit.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // An error page stays as it is. The middleware logs the failure.
        if (commit.IsCompletedSuccessfully || response.StatusCode >= StatusCodes.Status500InternalServerError)
        {
            return;
        }

        // JSON is written before the response starts. After an exception, Kestrel would send those bytes after a
        // response of length 0, where a proxy takes them for the start of the next response.
        if (response.BodyWriter is { CanGetUnflushedBytes: true, UnflushedBytes: > 0 })
        {
            response.StatusCode = StatusCodes.Status500InternalServerError;
            response.Headers.CacheControl = "no-store";
            return;
        }

        await commit.ConfigureAwait(false);
    }

    private async Task SaveUnreportedAsync()
    {
        if (_isLoaded)
        {
            await _content.CommitAsync().ConfigureAwait(false);
            if (_entry.Unsaved != _reported)
            {
                await _entry.SaveAsync(CancellationToken.None).ConfigureAwait(false);
            }
        }
    }

    /// <summary>A failure is kept, so that a request waits for only one timeout.</summary>
    private bool TryLoad()
    {
        if (!_isLoaded && _loadFailure is null)
        {
            try
            {
                _entry.Load();
                Ambient.Block(_content.LoadAsync());
                _isLoaded = true;
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                // IsAvailable reports any failure as false. The other members throw it.
                _loadFailure = ExceptionDispatchInfo.Capture(error);
            }
        }

        return _isLoaded;
    }

    /// <summary>The status has been sent, so only an exception can keep the rest of the response back.</summary>
    private void SaveIfLate()
    {
        if (_finalCommit is not null)
        {
            Ambient.Block(_content.CommitAsync());
            _entry.Save();
        }
    }
}
