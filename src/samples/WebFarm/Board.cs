using System.Collections.Immutable;
using System.Text.Json.Serialization;

sealed record Post(string Author, string Text);

/// <summary>The 20 latest posts, newest first.</summary>
sealed class Board() : StateMachine<ImmutableList<Post>, Post, bool>([], BoardJson.Default)
{
    protected override bool Apply(Post post, CommandContext context)
    {
        if (post is not { Author.Length: >= 1 and <= 40, Text.Length: >= 1 and <= 200 })
        {
            throw new CommandRejectedException("A post needs an author of up to 40 characters, and text of up to 200.");
        }

        State = [post, .. State.Take(19)];
        return true;
    }
}

[JsonSerializable(typeof(ImmutableList<Post>))]
[JsonSerializable(typeof(bool))]
sealed partial class BoardJson : JsonSerializerContext;
