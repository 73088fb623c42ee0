using System.Collections.Immutable;

sealed record Post(string Author, string Text);

/// <summary>The 20 latest posts, newest first.</summary>
/// <remarks>The empty stored names and the nullable parameters keep the data of version 0.6 readable. A new class needs
/// neither.</remarks>
[Replicated]
sealed partial class Board
{
    [StoredAs("")]
    private ImmutableList<Post> _posts = [];

    [Command, StoredAs("")]
    public bool Add(string? author, string? text)
    {
        if (author is not { Length: >= 1 and <= 40 } || text is not { Length: >= 1 and <= 200 })
        {
            throw new CommandRejectedException("A post needs an author of up to 40 characters, and text of up to 200.");
        }

        _posts = [new(author, text), .. _posts.Take(19)];
        return true;
    }

    [Query]
    public ImmutableList<Post> Posts() => _posts;
}
