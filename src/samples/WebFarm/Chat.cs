using Microsoft.AspNetCore.Mvc;
using Microsoft.AspNetCore.SignalR;
using Microsoft.Extensions.Caching.Hybrid;

sealed class ChatHub : Hub;

/// <summary>A rate-limited chat over the board. Its pages are cached, and SignalR announces each new post.</summary>
static class Chat
{
    public static void MapChat(this WebApplication app)
    {
        app.MapHub<ChatHub>("/chat/hub");
        app.MapGet("/chat", (HttpContext http) => Html.Page(http, """
            <form><input name="text" aria-label="text" required> <button>Say</button></form>
            <p id="status">Connecting</p><p id="summary"></p><ul></ul>
            <script src="/chat/signalr.js"></script><script type="module" src="/chat/chat.js"></script>
            """));
        app.MapGet("/chat/chat.js", () => Script("chat.js"));
        app.MapGet("/chat/signalr.js", () => Script("obj/npm/node_modules/@microsoft/signalr/dist/browser/signalr.js"));

        // Every instance serves the same summary until one of them removes its tag.
        app.MapGet("/chat/summary", (HybridCache cache, IGroup<Board> board) => cache.GetOrCreateAsync(
            "summary",
            async token =>
            {
                var posts = (await board.PostsAsync(Read.Linearizable, token)).Value;
                return $"Latest post: {posts!.FirstOrDefault()?.Text ?? "none"} (at {DateTime.Now:HH:mm:ss.fff})";
            },
            tags: ["board"]));
        app.MapPost("/chat", async ([FromBody] string text, HttpContext http) =>
            (await PostAsync(http, new Post(http.User.Identity?.Name ?? "guest", text))).ToHttpResult())
            .RequireRateLimiting("chat");

        IResult Script(string path) =>
            Results.File(Path.Combine(app.Environment.ContentRootPath, path), "text/javascript");
    }

    public static async Task<CommandResult<bool>> PostAsync(HttpContext http, Post post)
    {
        var result = await http.RequestServices.GetRequiredService<IGroup<Board>>().AddAsync(post.Author, post.Text);
        if (result.Status == CommandStatus.Applied)
        {
            await http.RequestServices.GetRequiredService<HybridCache>().RemoveByTagAsync("board");
            await http.RequestServices.GetRequiredService<IHubContext<ChatHub>>().Clients.All.SendAsync("posted", post);
        }

        return result;
    }
}
